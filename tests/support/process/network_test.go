package process

import (
	"io"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
	"diskv/server/transport"
	"diskv/tests/support/bubble"
)

// echo starts a server that replies with the arguments of each command, and counts the
// commands.
func echo(t *testing.T) (addr string, executed *atomic.Int64) {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	executed = new(atomic.Int64)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = c.Close() }()
				in := resp.NewCommandReader(c, resp.Options{})
				for {
					args, err := in.ReadCommand()
					if err != nil {
						return
					}
					executed.Add(1)
					if _, err := c.Write(resp.AppendCommand(nil, args...)); err != nil {
						return
					}
				}
			}()
		}
	}()
	return l.Addr().String(), executed
}

// proxied returns a group of existing servers with a network.
func proxied(t *testing.T, kind Network, addrs ...string) *Group {
	t.Helper()
	g := &Group{network: newNetwork(Options{Network: kind, Seed: 1})}
	for _, a := range addrs {
		g.Members = append(g.Members, &Member{Addr: a})
	}
	var err error
	g.Public, err = g.network.attach(g.Members)
	require.NoError(t, err)
	t.Cleanup(g.network.close)
	return g
}

func TestProxyForwardsPipelines(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addr, _ := echo(t)
		c, err := Dial(proxied(t, Proxies, addr).Public[0])
		require.NoError(t, err)
		defer c.Close()
		const pipelined = 1000
		for i := range pipelined {
			require.NoError(t, c.Send("GET", strconv.Itoa(i)))
		}
		for i := range pipelined {
			v, err := c.Receive()
			require.NoError(t, err)
			require.Len(t, v.Elems, 2)
			require.Equal(t, strconv.Itoa(i), string(v.Elems[1].Str))
		}
	})
}

func TestUnreliableNetworkDropsRequestsAndReplies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addr, executed := echo(t)
		proxy := proxied(t, Unreliable, addr).Public[0]
		var err error
		const requests = 2000
		answered := 0
		var c *Conn
		for i := range requests {
			if c == nil {
				c, err = Dial(proxy)
				require.NoError(t, err)
			}
			v, err := c.Do("GET", strconv.Itoa(i))
			if err != nil {
				c.Close() // the network discarded a message
				c = nil
				continue
			}
			answered++
			require.Equal(t, strconv.Itoa(i), string(v.Elems[1].Str), "the reply to this request")
		}
		require.InDelta(t, 0.9, float64(executed.Load())/requests, 0.03)
		require.InDelta(t, 0.8, float64(answered)/float64(executed.Load()), 0.04)
	})
}

// nowhere returns an address without a server.
func nowhere(t *testing.T) string {
	t.Helper()
	addrs, err := FreePorts(1)
	require.NoError(t, err)
	return addrs[0]
}

func TestProxyWithoutServer(t *testing.T) {
	g := proxied(t, Proxies, nowhere(t))
	c, err := Dial(g.Public[0])
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Do("PING")
	require.Error(t, err)
}

// A fault affects neither clients nor the links between other members.
func TestProxyKnowsTheCaller(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, err := sockets.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer func() { _ = l.Close() }()
		g := proxied(t, Proxies, nowhere(t), l.Addr().String(), nowhere(t))
		require.NoError(t, g.SetLinks([]int{0}, Condition{Refused: true}, Condition{}))

		reaches := func(first []byte) bool {
			c, err := sockets.Dial("tcp", g.Public[1])
			require.NoError(t, err)
			defer func() { _ = c.Close() }()
			_, err = c.Write(first)
			require.NoError(t, err)
			there, err := l.Accept()
			require.NoError(t, err)
			defer func() { _ = there.Close() }()
			got := make([]byte, len(first))
			_, err = io.ReadFull(there, got)
			return err == nil && string(got) == string(first)
		}
		hello := func(from uint8) []byte {
			return transport.AppendHello(transport.Hello{Group: 1, From: from, To: 1, Size: 3, Version: transport.Version})
		}
		require.True(t, reaches([]byte("PING\r\n")), "a client")
		require.True(t, reaches(hello(2)), "another member")
		require.False(t, reaches(hello(0)), "the one that is cut off")
	})
}
