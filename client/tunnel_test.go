package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/internal/sys/sockets"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

const tunnel, otherStore = "tunnel:1", "leads to another store"

// elsewhere is the network of a client on another machine than the members.
type elsewhere struct {
	mu    sync.Mutex
	leads map[string]string // the socket behind each reachable address
	sent  map[string]string // all bytes, by socket
}

func newElsewhere(entrance string) *elsewhere {
	return &elsewhere{leads: map[string]string{tunnel: entrance}, sent: make(map[string]string)}
}

// lead makes addresses lead to sockets.
func (e *elsewhere) lead(addrs, targets []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, addr := range addrs {
		e.leads[addr] = targets[i]
	}
}

func (e *elsewhere) sentTo(targets ...string) (all string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range targets {
		all += e.sent[s]
	}
	return all
}

func (e *elsewhere) dial(ctx context.Context, addr string) (net.Conn, error) {
	e.mu.Lock()
	socket := e.leads[addr]
	e.mu.Unlock()
	if socket == "" {
		return nil, errors.New("no route to host")
	}
	c, err := sockets.DialContext(ctx, "unix", strings.TrimPrefix(socket, "unix:"))
	return tapped{c, e, socket}, err
}

type tapped struct {
	net.Conn
	net    *elsewhere
	socket string
}

func (c tapped) Write(b []byte) (int, error) {
	c.net.mu.Lock()
	c.net.sent[c.socket] += string(b)
	c.net.mu.Unlock()
	return c.Conn.Write(b)
}

func guarded(o *server.Options) {
	o.Password, o.ClusterSecret, o.Forward = "sesame", "sesame-of-the-members", true
}

// requireWriteArrives writes through a client, and reads the key at the members themselves.
func requireWriteArrives(t *testing.T, c *client.Client, password string, members []string) {
	t.Helper()
	require.NoError(t, c.Put(patiently(t), "written-key", []byte("v")))
	value, _, err := openWith(t, client.Options{Password: password}, members...).Get(patiently(t), "written-key")
	require.NoError(t, err)
	require.Equal(t, "v", string(value))
}

func TestTunnelToASingleNodeNeedsNoOtherAddress(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ours, other := inproc.Start(t, 1, guarded), inproc.Start(t, 1, guarded)
		e := newElsewhere(ours.Addrs[0])
		e.lead(ours.Addrs, other.Addrs)
		c := openWith(t, client.Options{Dial: e.dial, Password: "sesame"}, tunnel)
		requireWriteArrives(t, c, "sesame", ours.Addrs)
		require.Empty(t, e.sentTo(other.Addrs...))

		e.lead([]string{tunnel}, []string{""})
		require.Eventually(t, func() bool { // each lane has two connections
			_, err := c.Ask(patiently(t), ours.Addrs[0], "PING")
			return errors.Is(err, client.ErrOtherCluster)
		}, patience, time.Millisecond)
		require.NotContains(t, e.sentTo(other.Addrs...), "sesame")
	})
}

func TestTunnelToAFollowerServes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ours, other := inproc.StartSteady(t, 3, guarded), inproc.Start(t, 1, guarded)
		leader, follower := ours.Addrs[ours.Leader()], ours.Addrs[(ours.Leader()+1)%3]
		admin := openWith(t, client.Options{Password: "sesame"}, leader)
		_, err := admin.Ask(patiently(t), leader, "ACL", "SETUSER", "app", "on", ">sesame", "~*", "+@all", "-info")
		require.NoError(t, err)
		for _, stranger := range []string{"", other.Addrs[0]} {
			for _, user := range []string{"default", "app"} {
				e := newElsewhere(follower)
				e.lead(ours.Addrs, slices.Repeat([]string{stranger}, 3))
				c := openWith(t, client.Options{Dial: e.dial, User: user, Password: "sesame"}, tunnel)
				requireWriteArrives(t, c, "sesame", ours.Addrs)
				var keys []string
				for key, err := range c.Scan(patiently(t), "") {
					require.NoError(t, err)
					keys = append(keys, key)
				}
				require.Equal(t, []string{"written-key"}, keys)
				require.NotRegexp(t, "written-key|SCAN", e.sentTo(other.Addrs...))
				require.NotContains(t, e.sentTo(other.Addrs...), "sesame")
			}
		}
	})
}

func TestLeaderThatBecomesReachableIsUsed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ours := inproc.StartSteady(t, 3, func(o *server.Options) { o.Forward = true })
		e := newElsewhere(ours.Addrs[(ours.Leader()+1)%3])
		c := openWith(t, client.Options{Dial: e.dial}, tunnel)
		requireWriteArrives(t, c, "", ours.Addrs)
		e.lead(ours.Addrs, ours.Addrs)
		require.Eventually(t, func() bool {
			_, err := c.Groups(patiently(t))
			return err == nil && c.Put(patiently(t), "direct", nil) == nil && strings.Contains(e.sentTo(ours.Addrs[ours.Leader()]), "direct")
		}, patience, time.Millisecond)
	})
}

func TestRedirectToAnotherClusterIsNotFollowed(t *testing.T) {
	t.Parallel()
	start := func(t *testing.T) (addrs []string) { // of a shardmaster, and of a group with all shards
		t.Helper()
		masters := inproc.StartShardmasters(t, 1)
		g := inproc.StartSharded(t, masters, 1, 1)
		s := openMaster(t, masters.Addrs...)
		num, err := s.Join(patiently(t), 1, g.Addrs)
		require.NoError(t, err)
		settled(t, s, num)
		require.Eventually(t, func() bool {
			v, err := open(t, g.Addrs...).Ask(patiently(t), g.Addrs[0], "DISKV.ROUTES", "IDENTITY")
			return err == nil && string(v.Elems[3].Str) != strings.Repeat("0", 16)
		}, patience, 10*time.Millisecond, "the group knows the id of its shardmasters")
		return slices.Concat(masters.Addrs, g.Addrs)
	}
	bubble.Test(t, func(t *testing.T) {
		ours, other := start(t), start(t)
		e := newElsewhere(ours[0])
		e.lead(ours, other)
		e.lead(other, other) // twins on two machines have equal addresses
		c := openWith(t, client.Options{Dial: e.dial}, tunnel)
		require.ErrorContains(t, overtime(saying(otherStore), func(ctx context.Context) error { return c.Put(ctx, "written-key", nil) }), otherStore)
		require.NotRegexp(t, "written-key|SESSION", e.sentTo(other...))

		e.lead([]string{tunnel}, ours[1:])
		c = openWith(t, client.Options{Dial: e.dial, FailFast: true}, tunnel)
		requireWriteArrives(t, c, "", ours)
		_, err := c.OpenShardmaster(patiently(t), ours[0])
		require.ErrorIs(t, err, client.ErrOtherCluster)

		e.lead(ours, ours)
		s, err := c.OpenShardmaster(patiently(t), ours[0])
		require.NoError(t, err)
		s.Close()
	})
}

func TestFormingGroupLeadsToItsShardmasters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		g := inproc.New(t, 1, func(o *server.Options) {
			o.Service, o.Shardmasters, o.Bootstrap = paxos.ServiceSharded, masters.Addrs, false
		})
		g.Run(0)
		c := openWith(t, client.Options{FailFast: true}, g.Addrs...)
		require.Eventually(t, func() bool {
			if _, err := c.Groups(patiently(t)); err != nil {
				return false
			}
			s, err := c.OpenShardmaster(patiently(t), masters.Addrs...)
			if err != nil {
				return false
			}
			defer s.Close()
			_, err = s.Newest(briefly(t))
			return err == nil
		}, patience, 10*time.Millisecond)
	})
}

func TestRedisGetsNoPassword(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		redis := newFake(t, replies(ok))
		redis.change(func() { redis.identity = fails("ERR unknown command 'DISKV.ROUTES'") })
		_, err := client.Options{Password: "sesame", FailFast: true}.Open(patiently(t), redis.addr)
		require.ErrorContains(t, err, "is not diskv")
		require.Empty(t, redis.commands())
	})
}

func TestAServerOfTheFirstReleaseIsNamedAndGetsNoPassword(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, refusal := range []string{"ERR wrong number of arguments for 'diskv.routes' command", "NOAUTH Authentication required."} {
			old := newFake(t, replies(ok))
			old.change(func() { old.identity = fails(refusal) })
			_, err := client.Options{Password: "sesame", FailFast: true}.Open(patiently(t), old.addr)
			require.ErrorContains(t, err, "runs release 0.1: use the programs of that release")
			require.Empty(t, old.commands())
		}
	})
}

func TestFormingStrangerIsCheckedAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ours, other := newFake(t, replies(ok)), newFake(t, replies(ok))
		other.change(func() { other.identity = identityOf(0) })
		c := openWith(t, client.Options{Password: "sesame", Connections: 1}, ours.addr)
		_, err := c.Ask(patiently(t), other.addr, "INFO")
		require.NoError(t, err)
		other.change(func() { other.identity = identityOf(2) })
		_, err = c.Ask(patiently(t), other.addr, "INFO")
		require.ErrorIs(t, err, client.ErrOtherCluster)
		require.Equal(t, [][]string{{"INFO"}}, other.commands())
	})
}

func TestClientFollowsAStoreThatReplacesItsOwn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		c := open(t, g.Addrs...)
		require.NoError(t, c.Put(patiently(t), "k", nil))
		g.Stop(0)
		g.Options[0].Dir += "-restored"
		g.Run(0)
		requireWriteArrives(t, c, "", g.Addrs)
	})
}

func TestFirstGivenAddressDefinesTheCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ours, other := inproc.Start(t, 1), inproc.Start(t, 1)
		c := open(t, ours.Addrs[0], other.Addrs[0])
		_, err := c.Ask(patiently(t), other.Addrs[0], "PING")
		require.ErrorIs(t, err, client.ErrOtherCluster)
		ours.Stop(0)
		_, err = c.Groups(patiently(t))
		require.ErrorIs(t, err, client.ErrOtherCluster)
		require.ErrorContains(t, c.Put(briefly(t), "k", nil), "not executed")
	})
}

// identityOf is the reply of DISKV.ROUTES IDENTITY in a plain group.
func identityOf(cluster int) action {
	return says(fmt.Sprintf("*6\r\n+service\r\n+plain\r\n+member\r\n+0\r\n+cluster_id\r\n+%x", cluster))
}
