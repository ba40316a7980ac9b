package main

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/seed"
)

var allPairs = flag.Bool("pairs.all", false, "run each feature during each event, as make soak does")

// TestPairs uses one feature during one event, because faults gather where two mechanisms meet. Then it
// checks the data, the order of each connection, and the memory. The seed draws a feature for each event.
func TestPairs(t *testing.T) {
	t.Parallel()
	first := seed.Of(t)
	drawn := rand.New(rand.NewPCG(first, 0)).Perm(len(features))
	for e, event := range events {
		t.Run(event.name, func(t *testing.T) {
			t.Parallel()
			for f, feature := range features {
				if !*allPairs && f != drawn[e%len(drawn)] {
					continue
				}
				bubble.Run(t, feature.name, func(t *testing.T) {
					s := newTrial(t, feature, rand.New(rand.NewPCG(first, uint64(e<<8|f))))
					event.run(s)
					s.during(func() {})
					s.checkData()
					s.checkMemory()
				})
			}
		})
	}
}

// trial has the servers of one pair, and what they have acknowledged.
type trial struct {
	t       *testing.T
	feature feature
	random  *rand.Rand

	group       *inproc.Group // at which the clients connect
	others      []*inproc.Group
	emptyMemory int64 // of the first group, before any write
	// refusal is the code of the error that the event may cause. Empty: no error is allowed.
	refusal string
	pause   time.Duration // the longest one between two pipelines

	writers [2]writer // at the members of these numbers
}

// writer sends pipelines. Each one uses the feature for a new item, and then adds that item to two lists in different shards.
type writer struct {
	items   map[int]bool // true: acknowledged; false: refused, or dropped by a restore
	lists   [2][]string  // the acknowledged elements
	refused int
}

// listOf names a list of a writer. The first one shares its shard with the keys of the features.
func listOf(writer, list int) string {
	return fmt.Sprint([]string{"{f}first", "{g}second"}[list], writer)
}

func newTrial(t *testing.T, f feature, random *rand.Rand) *trial {
	t.Helper()
	s := &trial{t: t, feature: f, random: random, pause: 100 * time.Millisecond}
	for i := range s.writers {
		s.writers[i].items = map[int]bool{}
	}
	return s
}

func (s *trial) newGroup(changes ...func(*server.Options)) *inproc.Group {
	return inproc.Start(s.t, 3, append(changes, inproc.Joinable, withForwarding)...)
}

// begin prepares a group for the feature, and writes the first items.
func (s *trial) begin(g *inproc.Group) {
	s.use(g)
	s.do(s.feature.schema...)
	s.during(func() {})
}

// use turns the clients to a group, and gives it the settings of the feature.
func (s *trial) use(g *inproc.Group) {
	if s.group == nil {
		for _, n := range g.Nodes { // a follower may still be installing its shards
			st, err := n.Status()
			require.NoError(s.t, err)
			s.emptyMemory = max(s.emptyMemory, st.Memory)
		}
	}
	s.group = g
	s.do(s.feature.settings...)
}

func (s *trial) do(commands ...string) {
	for _, command := range commands {
		repeatable(s.t, s.group.Addrs[0], command)
	}
}

func (s *trial) ctl(args ...string) {
	succeeds(s.t, at(s.t, s.group.Addrs[0])(append(args, "--timeout", "1m")...))
}

func (s *trial) info(addr, field string) string {
	return resp.InfoFields(repeatable(s.t, addr, "INFO everything").Str)[field]
}

// during runs the clients before, during and after an event.
func (s *trial) during(event func()) {
	var running sync.WaitGroup
	var ended atomic.Bool
	defer running.Wait()
	defer ended.Store(true)
	var rounds [len(s.writers)]atomic.Int64
	for i := range s.writers {
		writes := dialPlain(s.t, s.group.Addrs[i], s.feature.login...)
		reads := dialPlain(s.t, s.group.Addrs[1-i])
		random := rand.New(rand.NewPCG(s.random.Uint64(), 0))
		running.Go(func() {
			for !ended.Load() && !s.t.Failed() {
				s.write(i, writes, reads)
				rounds[i].Add(1)
				time.Sleep(time.Duration(random.Int64N(int64(s.pause))))
			}
		})
	}
	awaitRounds := func() {
		for i := range rounds {
			want := rounds[i].Load() + 3
			require.Eventually(s.t, func() bool { return rounds[i].Load() >= want || s.t.Failed() }, patience, 5*time.Millisecond)
		}
	}
	awaitRounds()
	event()
	awaitRounds()
}

// write sends one pipeline of a writer, and watches its order from a second connection meanwhile.
func (s *trial) write(number int, writes, reads plainConn) {
	w := &s.writers[number]
	item := len(w.items)*len(s.writers) + number
	commands := slices.Concat(s.feature.before, s.feature.write)
	for list := range w.lists {
		commands = append(commands, "RPUSH "+listOf(number, list)+" #")
	}
	lead := len(w.lists[0]) - len(w.lists[1])
	var answered atomic.Bool
	var watching sync.WaitGroup
	watching.Go(func() {
		for pause := time.Millisecond; s.refusal == "" && !answered.Load(); pause *= 2 {
			lengths := s.pipeline(reads, item, "LLEN "+listOf(number, 1), "LLEN "+listOf(number, 0))
			assert.GreaterOrEqual(s.t, lengths[1].Int-lengths[0].Int, int64(lead), "item %d is in the second list before the first", item)
			time.Sleep(pause)
		}
	})
	replies := s.pipeline(writes, item, commands...)[len(s.feature.before):]
	answered.Store(true)
	watching.Wait()

	w.items[item] = !slices.ContainsFunc(replies[:len(s.feature.write)], func(v resp.Value) bool { return v.Err() != nil })
	for list, reply := range replies[len(s.feature.write):] {
		if reply.Err() == nil {
			w.lists[list] = append(w.lists[list], strconv.Itoa(item))
		} else {
			w.refused++
		}
	}
}

// pipeline sends inline commands at once, with the item in the place of each #.
func (s *trial) pipeline(c plainConn, item int, commands ...string) []resp.Value {
	text := strings.ReplaceAll(strings.Join(commands, "\r\n"), "#", strconv.Itoa(item))
	err := c.SendRaw(text+"\r\n", len(commands))
	replies := make([]resp.Value, len(commands))
	for i := 0; i < len(replies) && err == nil; i++ {
		replies[i], err = c.Receive()
		code, _, _ := strings.Cut(string(replies[i].Str), " ")
		expected := s.refusal != "" && (code == s.refusal || code == "EXECABORT")
		if replies[i].Err() != nil && !expected {
			s.t.Errorf("item %d: %.60s: %v", item, commands[i], replies[i].Err())
		}
	}
	assert.NoError(s.t, err)
	return replies
}

// checkData requires exactly the acknowledged writes, in their order, at every member.
func (s *trial) checkData() {
	for member, n := range s.group.Nodes {
		if n == nil {
			continue
		}
		c := dialPlain(s.t, s.group.Addrs[member], s.feature.login...)
		for number, w := range s.writers {
			for list, want := range w.lists {
				c.expect(strings.Join(want, " "), "LRANGE", listOf(number, list), "0", "-1")
			}
			for _, item := range slices.Sorted(maps.Keys(w.items)) {
				s.checkItem(c, item, w.items[item])
			}
		}
	}
	if s.feature.check != nil {
		s.feature.check(s)
	}
}

func (s *trial) checkItem(c plainConn, item int, present bool) {
	reply := s.pipeline(c, item, s.feature.count)[0]
	if len(reply.Elems) > 0 {
		reply = reply.Elems[0]
	}
	want := int64(0)
	if present {
		want = 1
	}
	require.Equal(s.t, want, reply.Int, "item %d: %s", item, s.feature.count)
}

// checkMemory requires that all members agree on their memory, keep their limit, and get it back with the keys.
func (s *trial) checkMemory() {
	const oneWrite = 64 << 10 // a write that begins below the limit may end above it
	s.awaitStates(func(t *assert.CollectT, st, first *server.Status) {
		assert.False(t, st.StateDiffers)
		assert.Equal(t, first.Data, st.Data)
		assert.LessOrEqual(t, st.Memory, st.MemoryLimit+oneWrite)
	})
	for _, g := range append(s.others, s.group) {
		repeatable(s.t, g.Addrs[0], "FLUSHALL")
		repeatable(s.t, g.Addrs[0], "SCRIPT FLUSH")
	}
	s.awaitStates(func(t *assert.CollectT, st, _ *server.Status) {
		assert.Zero(t, st.Keys)
		assert.Less(t, st.Memory, s.emptyMemory+16<<10, "only sessions and users remain")
	})
}

// awaitStates waits until the status of each running member passes a check. first is that of member 0 of its group.
func (s *trial) awaitStates(check func(t *assert.CollectT, st, first *server.Status)) {
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		for _, g := range append(s.others, s.group) {
			first, err := g.Nodes[0].Status()
			require.NoError(t, err)
			for _, n := range g.Nodes {
				if n != nil {
					st, err := n.Status()
					require.NoError(t, err)
					check(t, &st, &first)
				}
			}
		}
	}, patience, 100*time.Millisecond)
}
