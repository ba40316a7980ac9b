package server_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// loggedClients reads the entries that members apply, each without any earlier one.
type loggedClients struct {
	mu      sync.Mutex
	byWrite map[string]string // the client for the words of each command
	bytes   map[paxos.Slot]string
}

func (l *loggedClients) observe(o *server.Options) {
	o.Replica.OnApplied = func(e paxos.Entry, _ replica.Position, _ release.Level) {
		batch, err := replica.ReadBatch(e.Value)
		if e.Kind != paxos.KindBatch || err != nil {
			return
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.bytes[e.Slot] = string(e.Value)
		var run origin.Terms
		for _, encoded := range batch.Commands {
			head, body, _ := origin.Cut(encoded)
			if head.Step.IsFirst() {
				run = origin.TermsOf(encoded)
			}
			if cmd, err := kv.DecodeCommand(body); err == nil {
				if head.Step != 0 && cmd.Client == nil {
					cmd.Client = run.Client
				}
				l.byWrite[strings.Trim(fmt.Sprintf("%s", cmd.Args), "[]")] = cmd.Client.String()
			}
		}
	}
}

func newLoggedClients() *loggedClients {
	return &loggedClients{byWrite: make(map[string]string), bytes: make(map[paxos.Slot]string)}
}

// of waits for a write that ends with some words, and returns its client.
func (l *loggedClients) of(t *testing.T, words string) (client string) {
	t.Helper()
	require.Eventually(t, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		for write, by := range l.byWrite {
			if strings.HasSuffix(write, words) {
				client = by
				return true
			}
		}
		return false
	}, patience, time.Millisecond, words)
	return client
}

// count returns how often the entries have a text.
func (l *loggedClients) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(strings.Join(slices.Collect(maps.Values(l.bytes)), ""), text)
}

func (c *conn) ownAddr() string {
	c.t.Helper()
	return regexp.MustCompile(` addr=(\S+)`).FindStringSubmatch(c.text("CLIENT INFO"))[1]
}

// await writes until the log names a client, or none.
func (l *loggedClients) await(t *testing.T, c *conn, want string) {
	t.Helper()
	n := time.Now().UnixNano()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		n++
		line := fmt.Sprint("SET probe ", n)
		require.Equal(collect, "OK", c.do(line))
		require.Equal(collect, want, l.of(t, line))
	}, patience, 10*time.Millisecond)
}

func TestLogNamesTheClientOfEachWrite(t *testing.T) {
	bubble.Parallel(t)
	for name, path := range bothPaths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				log := newLoggedClients()
				g := steadyGroup(t, 3, path, log.observe)
				for place, member := range map[string]int{"leader": g.leader(), "follower": g.follower()} {
					c, pusher := g.dial(member), g.dial(member)
					log.await(t, c, c.ownAddr())
					require.Equal(t, "OK", c.do("CLIENT SETNAME at-"+place))
					for _, lines := range [][]string{
						{"SET single " + place},
						{"EVAL return(redis.call('incr','n')) 0 " + place},
						{"MULTI", "INCR n", "SET queued " + place, "EXEC"},
						{"WATCH w", "MULTI", "SET watched " + place, "EXEC"},
					} {
						c.pipeline(lines...)
						write := lines[max(len(lines)-2, 0)]
						require.Equal(t, c.ownAddr()+" (at-"+place+")", log.of(t, write), write)
					}

					require.NoError(t, c.Send("BLPOP", place, "0"))
					pusher.await("blocked_clients:1", "INFO clients")
					require.Equal(t, "1", pusher.do("RPUSH "+place+" x"))
					c.receive()
					require.Equal(t, c.ownAddr()+" (at-"+place+")", log.of(t, "BLPOP "+place+" 0"))
					require.Equal(t, pusher.ownAddr(), log.of(t, "RPUSH "+place+" x"))

					c.pipeline("SET a "+place, "HELLO 2 SETNAME other", "SET b "+place, "SET c "+place, "RESET", "SET d "+place)
					for key, name := range map[string]string{"a": " (at-" + place + ")", "b": " (other)", "c": " (other)", "d": ""} {
						require.Equal(t, c.ownAddr()+name, log.of(t, "SET "+key+" "+place))
					}
				}
			})
		})
	}
}

func TestPipelineLogsItsClientOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		log := newLoggedClients()
		c := steadyGroup(t, 3, log.observe).dialLeader()
		log.await(t, c, c.ownAddr())
		require.Equal(t, "OK", c.do("CLIENT SETNAME piped-client"))
		c.pipeline(append(slices.Repeat([]string{"INCR n"}, 99), "INCR last")...)
		require.Equal(t, c.ownAddr()+" (piped-client)", log.of(t, "INCR last"))
		require.Less(t, log.count("piped-client"), 10)
	})
}

func TestClientsAreLoggedUnlessTurnedOff(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		log := newLoggedClients()
		g := startGroup(t, 3, lagging, log.observe)
		c := g.dial(g.follower())
		require.Equal(t, "OK", c.do("CLIENT SETNAME private"))
		log.await(t, c, c.ownAddr()+" (private)")
		c.await("OK", "CONFIG SET log-clients no")
		for i := range 3 {
			log.await(t, g.dial(i), "")
		}
	})
}
