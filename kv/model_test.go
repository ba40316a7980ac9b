package kv_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/kv/internal/sharding"
	"diskv/shard"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

var modelSeeds = flag.Uint64("model.seeds", 0, "runs of the model of moving shards; 0: by TEST_SIZE")

// world is a model of a few groups with two replicas each. Shards move between
// the groups while clients work.
//
// Commands of shard migration come in any order, twice, late or not at all.
// Restored stores replace others at any time. The replies must equal the
// replies of single stores that execute the same commands.
type world struct {
	*rand.Rand
	t       *testing.T
	configs []*shard.Config
	groups  []*worldGroup
	pool    []worldCommand // commands that a leader may propose, once or more
	keys    []string

	// The expected state: a plain store for every shard, and all executed
	// operations of sessions.
	truth    map[shard.ID]*truth
	sessions []*worldSession

	image   *kv.Image // an earlier image, with its records at that time
	records [][]byte

	now     int64 // ns
	watches []worldWatch
	touched map[string]int // number of changes by commands, for each key

	moved, replies, stale, restored, missed, leaving, batches, passed, failed, flushed int // counts of events; a world without one of them fails the test
}

// worldGroup is a group. Both replicas must have the same replies and the same
// state.
type worldGroup struct {
	id       shard.GroupID
	replicas [2]*kv.Store
	slot     uint64
	ahead    int64 // its log time minus the time of the world
}

func (g *worldGroup) store() *kv.Store { return g.replicas[0] }

type worldCommand struct {
	to      *worldGroup
	encoded []byte
}

type truth struct {
	store *kv.Store
	slot  uint64
	by    *worldGroup // the last group that served the shard
	at    int64       // time of that, by the clock of the world
}

// worldSession is a client with a session.
type worldSession struct {
	id   kv.SessionID
	ops  []kv.Command // by number, starting at 1
	done map[uint64]string
	last uint64 // highest executed number
}

func newWorld(t *testing.T, seed uint64) *world {
	t.Helper()
	w := &world{
		Rand: rand.New(rand.NewPCG(seed, 4)), t: t, now: epoch, configs: []*shard.Config{{}}, truth: map[shard.ID]*truth{}, touched: map[string]int{},
	}
	for id := shard.GroupID(1); id <= 4; id++ {
		// The clocks that formed a group may have been years ahead or behind.
		g := &worldGroup{id: id, ahead: w.Int64N(int64(10 * time.Second))}
		if w.IntN(4) == 0 {
			g.ahead = (w.Int64N(100) - 30) * int64(365*24*time.Hour)
		}
		for i := range g.replicas {
			g.replicas[i] = kv.NewSharded(id)
		}
		w.groups = append(w.groups, g)
	}
	for i := range 30 {
		w.keys = append(w.keys, fmt.Sprintf("{%d}%d", i/2, i))
	}
	return w
}

func (w *world) group() *worldGroup { return w.groups[w.IntN(len(w.groups))] }

// apply makes both replicas of a group apply a command.
func (w *world) apply(g *worldGroup, encoded []byte) string {
	for id, tr := range w.truth {
		if tr.by != g && g.store().Shards().ShardState(id).Serves() {
			w.arrived(tr, g, id)
		}
	}
	g.slot++
	w.now += w.Int64N(int64(20 * time.Millisecond))
	var replies [2]string
	for i, s := range g.replicas {
		s.Begin(g.slot, w.now+g.ahead)
		replies[i] = string(s.Apply(nil, encoded))
	}
	require.Equal(w.t, replies[0], replies[1])
	requireReply(w.t, []byte(replies[0]))
	return replies[0]
}

// step makes one random step.
func (w *world) step() {
	switch n := w.IntN(100); {
	case n < 3:
		w.newConfig()
	case n < 12:
		w.takeConfig(w.group())
	case n < 25:
		w.pull(w.group())
	case n < 40:
		w.deliver()
	case n == 40:
		w.freeze(w.group())
	case n < 45:
		w.release(w.group())
	case n < 48:
		w.restore(w.group())
	case n < 50:
		w.now += w.Int64N(int64(time.Second))
	case n == 51 && w.IntN(12) == 0:
		w.flush(w.group())
	case n == 50 && w.IntN(5) == 0:
		w.now += int64(25 * time.Minute)
	case n < 72:
		w.command(w.line())
	case n < 76:
		w.watch()
	case n < 80:
		w.transact()
	default:
		w.sessionCommand()
	}
	w.requireOneServes()
}

// newConfig moves some shards to a group.
func (w *world) newConfig() {
	c := *w.configs[len(w.configs)-1]
	if len(w.configs) > 40 {
		return
	}
	c.Num++
	to := w.group().id
	first := w.IntN(shard.Count)
	last := min(first+w.IntN(8000), shard.Count-1)
	if c.Num == 1 {
		first, last = 0, shard.Count-1
	}
	give(to, shard.ID(first), shard.ID(last))(&c)
	w.configs = append(w.configs, &c)
}

func (w *world) takeConfig(g *worldGroup) {
	own := g.store().Migration().Config
	if own == nil {
		// The group may start with any config before it owns its first shard.
		for n := w.IntN(len(w.configs)); n > 0; n-- {
			owned := false
			for _, c := range w.configs[:n] {
				owned = owned || c.Held(g.id) > 0
			}
			if !owned {
				require.Equal(w.t, "+OK\r\n", w.apply(g, kv.MigrationFormat.AppendTakeConfig(nil, w.configs[n], w.configs[n-1])))
				return
			}
		}
		return
	}
	n := own.Num + 1
	if w.IntN(4) == 0 {
		n = uint64(1 + w.IntN(len(w.configs)))
	}
	if n == 0 || n >= uint64(len(w.configs)) {
		return
	}
	h := g.store().Migration()
	possible := n == own.Num+1 && h.CanTake(w.configs[n])
	var previous *shard.Config
	if n > own.Num+1 && !slices.ContainsFunc(w.configs[own.Num+1:n], func(c *shard.Config) bool { return c.Held(g.id) > 0 }) {
		previous = w.configs[n-1] // the earlier configs might be dropped by now
		possible = own.Held(g.id) == 0 && h.CanTake(w.configs[n])
		if possible {
			w.missed++
		}
	}
	reply := w.apply(g, kv.MigrationFormat.AppendTakeConfig(nil, w.configs[n], previous))
	if possible {
		require.Equal(w.t, "+OK\r\n", reply)
	} else {
		require.Contains(w.t, reply, "-"+sharding.CodeStaleConfig+" ")
	}
}

// pull requests the next chunk of a stream from either replica of the source.
func (w *world) pull(g *worldGroup) {
	for _, in := range g.store().Migration().Incoming {
		source := w.groups[in.From.ID-1]
		limit := []int{1, 100, 1000, 10_000}[w.IntN(4)]
		batch, err := kv.MigrationFormat.CursorBatch(in.Cursor)
		require.NoError(w.t, err)
		o, ok := source.replicas[w.IntN(2)].Shards().Outgoing(in.Config, g.id, batch)
		if !ok {
			h := source.store().Migration()
			i := slices.IndexFunc(h.Outgoing, func(d kv.Departure) bool { return d.Config == in.Config && d.To.ID == g.id })
			if h.Settled >= in.Config {
				require.GreaterOrEqual(w.t, i, 0, "it is there until it was installed")
			}
			if i >= 0 {
				require.Positive(w.t, h.Outgoing[i].Waiting)
				require.Equal(w.t, int(batch), h.Outgoing[i].Batches)
				w.pool = append(w.pool, worldCommand{source, kv.MigrationFormat.AppendFreeze(nil, in.Config, g.id, batch, w.Int64N(1500))})
			}
			continue
		}
		chunk, err := o.Chunk(in.Cursor, limit)
		require.NoError(w.t, err)
		same, _ := source.store().Shards().Outgoing(in.Config, g.id, batch)
		again, err := same.Chunk(in.Cursor, limit)
		require.NoError(w.t, err)
		require.Equal(w.t, chunk, again, "every replica sends the same")
		w.pool = append(w.pool, worldCommand{g, kv.MigrationFormat.AppendInstall(nil, in.Config, in.From.ID, chunk)})
	}
}

// freeze makes a group freeze a batch, the next one or another, for any target.
func (w *world) freeze(g *worldGroup) {
	for _, out := range g.store().Migration().Outgoing {
		w.pool = append(w.pool, worldCommand{g, kv.MigrationFormat.AppendFreeze(nil, out.Config, out.To.ID, uint32(w.IntN(out.Batches+2)), w.Int64N(1500))})
	}
}

// deliver makes a group apply one command of the pool, and perhaps again later.
func (w *world) deliver() {
	if len(w.pool) == 0 {
		return
	}
	i := w.IntN(len(w.pool))
	c := w.pool[i]
	if w.IntN(3) > 0 {
		w.pool[i] = w.pool[len(w.pool)-1]
		w.pool = w.pool[:len(w.pool)-1]
	}
	if w.IntN(10) == 0 {
		return
	}
	version, digest := c.to.store().Shards().Version(), c.to.store().Migration()
	switch reply := w.apply(c.to, c.encoded); {
	case reply == "+OK\r\n":
		w.moved++
		for _, out := range c.to.store().Migration().Outgoing {
			w.batches = max(w.batches, out.Batches)
		}
	case strings.HasPrefix(reply, "-"+sharding.CodeStaleChunk+" "), strings.HasPrefix(reply, "-"+sharding.CodeStaleFreeze+" "):
		w.stale++
		require.Equal(w.t, version, c.to.store().Shards().Version())
		require.Equal(w.t, digest, c.to.store().Migration())
	default:
		require.Fail(w.t, "a reply that cannot be", "%q", reply)
	}
}

// release makes a group drop shards that have arrived.
func (w *world) release(g *worldGroup) {
	for _, out := range g.store().Migration().Outgoing {
		if w.groups[out.To.ID-1].store().Migration().Settled >= out.Config {
			w.pool = append(w.pool, worldCommand{g, kv.MigrationFormat.AppendRelease(nil, out.Config, out.To.ID)})
		}
	}
}

// restore replaces a replica by one from an image, as after a restart.
func (w *world) restore(g *worldGroup) {
	from, to := w.IntN(2), w.IntN(2)
	version := g.replicas[to].Shards().Version()
	image := g.replicas[from].Image()
	all := records(w.t, image)
	store, err := restore(all)
	require.NoError(w.t, err)
	g.replicas[to] = store
	if w.image != nil {
		require.Equal(w.t, w.records, records(w.t, w.image), "an image stays as it was")
	}
	w.image, w.records = image, all
	require.GreaterOrEqual(w.t, g.replicas[to].Shards().Version(), version)
	kv.RequireInvariants(w.t, g.replicas[to])
	w.requireSame(g)
	w.restored++
}

func (w *world) requireSame(g *worldGroup) {
	require.Equal(w.t, g.replicas[0].Digest(), g.replicas[1].Digest())
	require.Equal(w.t, g.replicas[0].Migration(), g.replicas[1].Migration())
}

// requireOneServes checks that at most one group serves a shard.
func (w *world) requireOneServes() {
	for _, key := range w.keys {
		served := 0
		for _, g := range w.groups {
			switch g.store().Shards().ShardState(shard.Of([]byte(key))) {
			case kv.Leaving:
				w.leaving++
				served++
			case kv.Served:
				served++
			}
		}
		require.LessOrEqual(w.t, served, 1)
	}
}

// settle waits until all shards have arrived, and checks that nothing is lost.
func (w *world) settle() {
	newest := uint64(len(w.configs) - 1)
	for round := 0; ; round++ {
		require.Less(w.t, round, 5000, "everybody arrives")
		done := true
		for _, g := range w.groups {
			h := g.store().Migration()
			if h.Settled < newest || len(h.Outgoing) > 0 {
				done = false
			}
			if h.Config == nil || h.Settled == h.Config.Num && h.Settled < newest {
				w.takeConfig(g)
			}
			w.pull(g)
			w.release(g)
		}
		for len(w.pool) > 0 {
			w.deliver()
		}
		if done {
			break
		}
	}
	owner := w.configs[newest].Owner
	for _, g := range w.groups {
		w.requireSame(g)
		kv.RequireInvariants(w.t, g.store())
		for id := range owner {
			want := kv.Elsewhere
			if owner[id] == g.id {
				want = kv.Served
			}
			if got := g.store().Shards().ShardState(shard.ID(id)); got != want {
				require.Equal(w.t, want, got, "shard %d", id)
			}
		}
	}
	for _, key := range w.keys {
		id := shard.Of([]byte(key))
		for _, read := range []string{"SET " + key + " x XX GET KEEPTTL", "PEXPIRE " + key + " 1 GT", "PEXPIRE " + key + " 100000 LT"} {
			g := w.groups[owner[id]-1]
			c, _ := w.prepare(read)
			reply := w.apply(g, c.Append(nil))
			require.Equal(w.t, w.execute(g, id, c), reply, key)
		}
	}
}

func TestMigrationLosesAndRepeatsNothing(t *testing.T) {
	var sum world
	runs := cmp.Or(*modelSeeds, size.Pick[uint64](1, 15))
	for seed := range seed.Range(t, runs) {
		w := newWorld(t, seed)
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			w.t = t
			for i := range 1500 {
				w.step()
				if i%50 == 0 {
					g := w.group()
					w.requireSame(g)
					kv.RequireInvariants(t, g.replicas[w.IntN(2)])
				}
			}
			w.settle()
			// Each last operation gets its old reply, and each older one is
			// refused.
			for _, c := range w.sessions {
				for _, op := range c.ops {
					w.send(c, op)
				}
			}
		})
		sum.moved += w.moved
		sum.stale += w.stale
		sum.replies += w.replies
		sum.restored += w.restored
		sum.missed += w.missed
		sum.leaving += w.leaving
		sum.passed += w.passed
		sum.failed += w.failed
		sum.flushed += w.flushed
		sum.batches = max(sum.batches, w.batches)
	}
	if runs < 15 {
		return // too few runs for these minimums
	}
	require.Greater(t, sum.moved, 100)
	require.Greater(t, sum.stale, 100)
	require.Greater(t, sum.replies, 100)
	require.Greater(t, sum.restored, 100)
	require.Positive(t, sum.missed)
	require.Greater(t, sum.leaving, 100)
	require.Greater(t, sum.flushed, 5)
	require.Greater(t, sum.batches, 2, "batches of one stream")
	require.Greater(t, sum.passed, 100)
	require.Greater(t, sum.failed, 100)
}
