package route

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/sys/sockets"
	"diskv/server/node"
	"diskv/tests/support/bubble"
)

// answering is a member that gives every command the same reply, or none.
type answering struct {
	addr  string
	asked atomic.Int64
}

// newAnswering listens until the end of the test. With an empty reply it never answers.
func newAnswering(t *testing.T, reply string) *answering {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	a := &answering{addr: l.Addr().String()}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = conn.Close() }()
				in := resp.NewCommandReader(conn, resp.Options{})
				for {
					if _, err := in.ReadCommand(); err != nil {
						return
					}
					a.asked.Add(1)
					if reply == "" {
						continue
					}
					if _, err := conn.Write([]byte(reply)); err != nil {
						return
					}
				}
			}()
		}
	}()
	return a
}

// Followers redirect a query to the leader, which has already refused it. ask then
// returns the leader's refusal, and not a redirect.
func TestRequestIsNotSentTwice(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader := newAnswering(t, "-NOTYET no such config\r\n")
		one := newAnswering(t, "-MOVED 0 "+leader.addr+"\r\n")
		two := newAnswering(t, "-MOVED 0 "+leader.addr+"\r\n")
		for _, servers := range [][]string{
			{leader.addr, one.addr, two.addr},
			{one.addr, leader.addr, two.addr},
			{one.addr, two.addr}, // the leader is not in the list
		} {
			o := newOutbound(1 << 10)
			before := leader.asked.Load()
			v, err := o.ask(context.Background(), servers, [][]byte{[]byte("QUERY")})
			require.NoError(t, err)
			require.EqualError(t, v.Err(), "NOTYET no such config")
			require.EqualValues(t, 1, leader.asked.Load()-before)
			o.close()
		}
	})
}

// ask follows MOVED, and begins with the same address the next time.
func TestRequestFollowsMoved(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader := newAnswering(t, "+here\r\n")
		follower := newAnswering(t, "-MOVED 0 "+leader.addr+"\r\n")
		o := newOutbound(1 << 10)
		defer o.close()
		for range 3 {
			v, err := o.ask(context.Background(), []string{follower.addr, leader.addr}, [][]byte{[]byte("QUERY")})
			require.NoError(t, err)
			require.Equal(t, "here", string(v.Str))
		}
		require.EqualValues(t, 1, follower.asked.Load())
		require.EqualValues(t, 3, leader.asked.Load())
	})
}

func TestALinkThatTheOtherMemberWillCloseIsNotUsedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for reply, idle := range map[string]int{"+OK": 1, "-ERR wrong": 1, "-MOVED 0 a:1": 0, "-" + fmt.Sprintf(verdict.ShardOnItsWayFormat, 1): 0} {
			o, member := newOutbound(1<<10), newAnswering(t, reply+"\r\n")
			l, err := o.link(t.Context(), member.addr)
			require.NoError(t, err)
			o.greeting = [][][]byte{{[]byte("DISKV.FORWARDED")}}
			_, _, err = o.exchangeOn(t.Context(), l, [][]byte{resp.AppendCommand(nil, []byte("INCR"))}, []passage{asValue})
			require.NoError(t, err)
			require.Len(t, o.idle[member.addr], idle, reply)
			o.close()
		}
	})
}

func TestARefusalArrivesAlthoughTheRestOfThePipelineCannotLeave(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, err := sockets.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer func() { _ = l.Close() }()
		go func() {
			if conn, err := l.Accept(); err == nil {
				_, _ = conn.Read(make([]byte, 1))
				_, _ = conn.Write([]byte("-TRYAGAIN later\r\n"))
				time.Sleep(100 * time.Millisecond)
				_ = conn.Close()
			}
		}()
		o := newOutbound(1 << 10)
		defer o.close()
		replies, err := o.exchange(t.Context(), l.Addr().String(), slices.Repeat([][]byte{make([]byte, 1<<20)}, 32))
		require.Error(t, err)
		require.Len(t, replies, 1)
		require.EqualError(t, replies[0].Err(), "TRYAGAIN later")
	})
}

func TestMembersThatHangHideNoOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		servers := []string{newAnswering(t, "").addr, newAnswering(t, "").addr, newAnswering(t, "+here\r\n").addr}
		o := newOutbound(1 << 10)
		defer o.close()
		for _, want := range []string{"", "", "here", "here"} {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			v, _ := o.ask(ctx, servers, [][]byte{[]byte("QUERY")})
			cancel()
			require.Equal(t, want, string(v.Str))
		}
	})
}

// A node that stops does not wait for replies.
func TestCloseFailsPendingRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		silent := newAnswering(t, "")
		o := newOutbound(1 << 10)
		ended := make(chan error, 1)
		go func() {
			_, err := o.call(context.Background(), silent.addr, [][]byte{[]byte("SET")})
			ended <- err
		}()
		require.Eventually(t, func() bool { return silent.asked.Load() == 1 }, time.Minute, time.Millisecond)
		o.close()
		err := <-ended
		require.Error(t, err)
		require.NotErrorIs(t, err, errNotSent, "it may have been executed")
		_, err = o.call(context.Background(), silent.addr, [][]byte{[]byte("SET")})
		require.ErrorIs(t, err, errNotSent)
		require.ErrorIs(t, err, node.ErrStopped)
	})
}

// trickle is a connection on which a reply arrives byte by byte.
type trickle struct {
	net.Conn
	reply     string
	deadlines int
	late      bool // a read did not have its own deadline
}

func (c *trickle) SetDeadline(time.Time) error       { return nil }
func (c *trickle) SetReadDeadline(time.Time) error   { c.deadlines++; return nil }
func (c *trickle) Write(b []byte) (n int, err error) { return len(b), nil }

func (c *trickle) Read(b []byte) (int, error) {
	c.late = c.late || c.deadlines != 1
	c.deadlines = 0
	b[0], c.reply = c.reply[0], c.reply[1:]
	return 1, nil
}

// Each piece of the reply has its own deadline.
func TestSlowReplyDoesNotTimeOut(t *testing.T) {
	conn := &trickle{reply: "$10\r\n0123456789\r\n"}
	l := &link{conn: conn, silence: time.Second}
	l.in = resp.NewReplyReader(l, resp.ReplyOptions{})
	v, err := l.roundTrip(context.Background(), [][]byte{[]byte("PULL")})
	require.NoError(t, err)
	require.Equal(t, "0123456789", string(v[0].Str))
	require.False(t, conn.late)
}

// ask skips a silent member, even if this member gave the last answer.
func TestSilentMemberIsSkipped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		silent, other := newAnswering(t, ""), newAnswering(t, "+here\r\n")
		o := newOutbound(1 << 10)
		defer o.close()
		o.silence = 100 * time.Millisecond
		servers := []string{silent.addr, other.addr}
		o.remember(strings.Join(servers, ","), silent.addr)
		require.Eventually(t, func() bool {
			v, err := o.ask(context.Background(), servers, [][]byte{[]byte("QUERY")})
			return err == nil && string(v.Str) == "here"
		}, time.Minute, time.Millisecond)
		require.Positive(t, silent.asked.Load())
	})
}

func TestIdleLinksClose(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addr, o := newAnswering(t, "+OK\r\n").addr, newOutbound(1<<10)
		defer o.close()
		var links [3]*link
		for i := range links {
			var err error
			links[i], err = o.link(t.Context(), addr)
			require.NoError(t, err)
		}
		old, recent, busy := links[0], links[1], links[2]
		o.put(addr, old)
		o.put(addr, recent)
		old.used = old.used.Add(-time.Hour)
		o.closeIdle(recent.used)
		require.Equal(t, []bool{true, false, false}, []bool{old.dead(), recent.dead(), busy.dead()})
		require.Equal(t, []*link{recent}, o.idle[addr])
	})
}
