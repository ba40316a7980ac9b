package migrate_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/master"
	"diskv/shard/migrate"
	"diskv/tests/support/size"
)

// world is a simulation of groups without replication, shardmasters that are
// only a list of configs, and a network. The network loses, duplicates and
// delays messages.
type world struct {
	t       *testing.T
	rand    *rand.Rand
	now     time.Duration
	configs []*shard.Config // by number
	groups  []*group
	kept    uint64 // the oldest config that the shardmasters still keep
	joined  map[shard.GroupID]uint64
	flying  []flight
	faults  bool
	masters *master.Machine // a real shardmaster; nil: configs replaces it
	census  *migrate.Census
	network string // prefix of all addresses
	foreign bool   // the shardmasters belong to another cluster with the same group numbers
	batches uint32 // the highest batch number in a request
	// broken holds the parts of chunks whose first transfer was lost. If it is
	// nil, no parts are lost.
	broken map[string]bool
	spoil  func(chunk []byte)         // if set, changes each chunk at its source
	keeps  func(migrate.Request) bool // if set, chooses requests that the test answers itself
}

type group struct {
	id    shard.GroupID
	store *kv.Store
	mover *migrate.Mover
	slot  uint64
	up    bool // it has a leader

	incarnation uint64
	gone        bool   // nobody answers
	moved       string // its address after a change of members; empty: none
}

// flight is a scheduled event.
type flight struct {
	at time.Duration
	do func()
}

func newWorld(t *testing.T, seed uint64, groups int) *world {
	t.Helper()
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 1)), configs: []*shard.Config{{}}, faults: true, joined: make(map[shard.GroupID]uint64)}
	for i := range groups {
		id := shard.GroupID(i + 1)
		w.joined[id] = 1
		w.groups = append(w.groups, &group{
			id: id, store: kv.NewSharded(id), up: true, incarnation: incarnationOf(id),
			mover: migrate.New(migrate.Options{Group: id, ChunkBytes: 600, Window: 1 + int(seed%4), BatchBytes: 100}),
		})
	}
	return w
}

func incarnationOf(id shard.GroupID) uint64 { return 1000 + uint64(id) }

func addr(id shard.GroupID) string { return fmt.Sprintf("group:%d", id) }

// reconfigure adds a config. Each shard that the test uses gets a random owner
// or keeps its own.
func (w *world) reconfigure() {
	last := w.configs[len(w.configs)-1]
	next := &shard.Config{Num: last.Num + 1, Owner: last.Owner}
	for _, g := range w.groups {
		next.Groups = append(next.Groups, shard.Group{ID: g.id, Servers: []string{addr(g.id)}})
	}
	for s := range next.Owner {
		if next.Owner[s] == 0 || w.rand.IntN(3) == 0 {
			next.Owner[s] = w.groups[w.rand.IntN(len(w.groups))].id
		}
	}
	w.configs = append(w.configs, next)
}

// later runs a function after a random delay. With faults, it may also run it
// twice or never.
func (w *world) later(do func()) {
	times := 1
	if w.faults {
		times = []int{0, 1, 1, 1, 1, 1, 1, 2}[w.rand.IntN(8)]
	}
	w.arrive(times, do)
}

// arrive runs a function the given number of times, each after a random delay.
func (w *world) arrive(times int, do func()) {
	for range times {
		w.flying = append(w.flying, flight{at: w.now + time.Duration(w.rand.IntN(20))*time.Millisecond, do: do})
	}
}

// step advances the time by one millisecond.
func (w *world) step() {
	w.now += time.Millisecond
	due := w.flying
	w.flying = nil
	for _, f := range due {
		if f.at <= w.now {
			f.do()
		} else {
			w.flying = append(w.flying, f)
		}
	}
	for _, g := range w.groups {
		if g.gone {
			continue
		}
		if w.faults && w.rand.IntN(300) == 0 {
			g.up = !g.up
		}
		g.mover.SharePrograms(g.store)
		g.mover.CopySetups(g.store)
		if g.moved != "" {
			g.mover.SetAddresses([]string{g.moved})
		}
		out := g.mover.Step(w.now, g.up, g.incarnation, g.store.Migration())
		if !g.up {
			require.Zero(w.t, len(out.Requests)+len(out.Propose), "a follower does nothing")
		}
		w.carry(out.Requests, g.mover.Answered)
		store := g.store
		for _, cmd := range out.Propose {
			w.later(func() {
				if g.store == store {
					g.apply(cmd)
				}
			})
		}
	}
	w.count()
}

// carry delivers requests and their answers.
func (w *world) carry(requests []migrate.Request, take func(uint64, resp.Value, error)) {
	for _, req := range requests {
		if w.keeps != nil && w.keeps(req) {
			continue
		}
		answered := false
		w.later(func() {
			v := w.answer(req)
			if v.Kind == 0 {
				return
			}
			w.later(func() {
				answered = true
				take(req.ID, v, nil)
			})
		})
		w.flying = append(w.flying, flight{at: w.now + time.Second, do: func() {
			if !answered {
				take(req.ID, resp.Value{}, errors.New("silence"))
			}
		}})
	}
}

func (g *group) apply(cmd []byte) string {
	g.slot++
	g.store.Begin(g.slot, int64(g.slot)*1e6)
	return string(g.store.Apply(nil, cmd))
}

func (g *group) command(words ...string) string {
	c := kv.Command{}
	for _, word := range words {
		c.Args = append(c.Args, []byte(word))
	}
	return g.apply(c.Append(nil))
}

func fail(text string) resp.Value { return resp.Value{Kind: resp.KindError, Str: []byte(text)} }

func read(t *testing.T, reply []byte) resp.Value {
	t.Helper()
	v, err := resp.NewReplyReader(bytes.NewReader(reply), resp.ReplyOptions{}).ReadReply()
	require.NoError(t, err)
	return v
}

func integer(n uint64) resp.Value { return resp.Value{Kind: resp.KindInt, Int: int64(n)} }

func array(elems ...resp.Value) resp.Value { return resp.Value{Kind: resp.KindArray, Elems: elems} }

// answer returns the reply to a request. The zero Value means that there is
// none.
func (w *world) answer(req migrate.Request) resp.Value {
	args := make([]string, len(req.Args))
	for i, a := range req.Args {
		args[i] = string(a)
	}
	num := func(i int) uint64 {
		n, err := strconv.ParseUint(args[i], 10, 64)
		require.NoError(w.t, err)
		return n
	}
	if req.Servers == nil && w.masters != nil {
		return w.ask(args[1:]...)
	}
	if req.Servers == nil {
		require.Equal(w.t, "DISKV.SHARDS", args[0])
		switch args[1] {
		case "QUERY":
			n := num(2)
			if n < w.kept {
				return fail("COMPACTED config was dropped")
			}
			if n < uint64(len(w.configs)) {
				return resp.Value{Kind: resp.KindBulk, Str: w.configs[n].Append(nil)}
			}
			return fail("NOTYET no such config")
		case "GROUPS":
			return array()
		case "STANDING":
			id, same, word := shard.GroupID(num(2)), uint64(1), "member"
			if w.joined[id] == 0 {
				word = "unknown"
			}
			if w.foreign || num(3) != incarnationOf(id) {
				same = 0
			}
			return array(resp.Value{Kind: resp.KindBulk, Str: []byte(word)}, integer(same), integer(w.joined[id]), integer(0),
				integer(uint64(len(w.configs)-1)), integer(w.kept))
		}
	}
	for _, g := range w.groups {
		if len(req.Servers) != 1 || w.network+addr(g.id) != req.Servers[0] && g.moved != req.Servers[0] {
			continue
		}
		if g.gone || g.moved != "" && g.moved != req.Servers[0] {
			return resp.Value{}
		}
		h := g.store.Migration()
		switch args[0] {
		case "DISKV.SETTLED":
			r := migrate.NewReport(h, g.incarnation)
			return read(w.t, r.Append(nil, 0))
		case "DISKV.CLUSTER":
			return read(w.t, migrate.AppendSetup(nil, g.store, shard.GroupID(num(2)), num(3), num(4)))
		case migrate.Programs.Command, migrate.Setup.Command:
			topic := migrate.Programs
			if args[0] == migrate.Setup.Command {
				topic = migrate.Setup
			}
			if refusal := topic.Refuse(g.store, shard.GroupID(num(2)), num(3)); refusal != "" {
				return fail(refusal)
			} else if !g.up {
				return fail("CLUSTERDOWN the group has no leader")
			}
			return read(w.t, topic.AppendChanges(nil, g.store, g.incarnation, num(4), num(5)))
		case "DISKV.PULL":
			if g.store.Shards().Foreign(num(6)) {
				return fail("ERR another lineage")
			}
			batch, err := kv.MigrationFormat.CursorBatch([]byte(args[3]))
			require.NoError(w.t, err)
			out, ok := g.store.Shards().Outgoing(num(1), shard.GroupID(num(2)), batch)
			waits := slices.ContainsFunc(h.Outgoing, func(d kv.Departure) bool {
				return d.Config == num(1) && d.To.ID == shard.GroupID(num(2)) && d.Waiting > 0
			})
			switch {
			case !ok && waits:
				if g.up {
					g.mover.Wanted(release.Current, num(1), shard.GroupID(num(2)), batch, 0)
				}
				w.batches = max(w.batches, batch)
				return fail("NOTYET")
			case ok:
				chunk, err := out.Chunk([]byte(args[3]), int(num(4)))
				if err != nil {
					require.NotNil(w.t, w.masters)
					return fail(migrate.Gone(g.id))
				}
				if part := strings.Join(args[3:], " "); w.broken != nil && !w.broken[part] {
					w.broken[part] = true
					return fail("ERR the connection broke")
				}
				if w.spoil != nil {
					w.spoil(chunk)
				}
				reply, err := migrate.AppendPart(nil, chunk, int64(num(5)), 300, 0)
				require.NoError(w.t, err)
				return read(w.t, reply)
			case h.Config != nil && h.Config.Num >= num(1):
				return fail(migrate.Gone(g.id))
			}
			return fail("NOTYET")
		}
	}
	w.t.Fatalf("request %q to %q", args, req.Servers)
	return resp.Value{}
}

// serving returns the group that serves a key. It fails the test if there are
// two.
func (w *world) serving(key string) *group {
	var found *group
	for _, g := range w.groups {
		if !g.gone && g.store.Shards().ShardState(shard.Of([]byte(key))).Serves() {
			if found != nil {
				w.t.Fatalf("two groups serve the shard of %s", key)
			}
			found = g
		}
	}
	return found
}

// settled reports whether every group has adopted the newest config, holds all
// of its shards and keeps none for others.
func (w *world) settled() bool {
	for _, g := range w.groups {
		h := g.store.Migration()
		if h.Config == nil || h.Settled != uint64(len(w.configs)-1) || len(h.Outgoing) > 0 {
			return false
		}
	}
	return true
}

// Configs change while requests, answers and proposals are lost, duplicated and
// delayed, and leaders change. Afterwards every shard must be at its owner in
// the last config, and no write may be lost or duplicated.
func TestMigrationSurvivesMessageLoss(t *testing.T) {
	for seed := range seeds(10) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, seed, 3)
			want := make(map[string]string)
			for i := range 15_000 {
				if i%500 == 0 && len(w.configs) < 20 {
					w.reconfigure()
				}
				w.step()
				key := fmt.Sprint("key", w.rand.IntN(200))
				if g := w.serving(key); g != nil {
					require.Equal(t, fmt.Sprintf(":%d\r\n", len(want[key])+1), g.command("APPEND", key, "x"))
					want[key] += "x"
				}
			}
			w.faults = false
			for _, g := range w.groups {
				g.up = true
			}
			for i := 0; !w.settled(); i++ {
				require.Less(t, i, 60_000, "a minute after the faults stopped")
				w.step()
			}
			for key, value := range want {
				g := w.serving(key)
				require.NotNil(t, g)
				require.Equal(t, w.configs[len(w.configs)-1].Owner[shard.Of([]byte(key))], g.id)
				require.Equal(t, fmt.Sprintf("$%d\r\n%s\r\n", len(value), value), g.command("GET", key))
			}
			require.Greater(t, len(want), 150)
			require.Greater(t, w.batches, uint32(2), "they leave in several batches")
		})
	}
}

// give adds a config that assigns a range of shards, including that of "key",
// to one group.
func (w *world) give(to shard.GroupID) {
	last := w.configs[len(w.configs)-1]
	next := &shard.Config{Num: last.Num + 1, Owner: last.Owner}
	for _, g := range w.groups {
		next.Groups = append(next.Groups, shard.Group{ID: g.id, Servers: []string{addr(g.id)}})
	}
	for id := shard.ID(12_000); id < 13_000; id++ {
		next.Owner[id] = to
	}
	w.configs = append(w.configs, next)
}

// A group left, was forgotten and joins again. The shardmasters have dropped
// the configs in between, and the group does not need them.
func TestRejoiningGroupSkipsConfigs(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.faults = false
	until := func(what string, done func() bool) {
		t.Helper()
		for i := 0; !done(); i++ {
			require.Less(t, i, 10_000, "ten seconds: %s", what)
			w.step()
		}
	}
	away, other := w.groups[0], w.groups[1]
	w.give(away.id)
	until("the beginning", w.settled)
	require.Equal(t, ":1\r\n", away.command("APPEND", "key", "x"))
	w.give(other.id)
	until("it has left", w.settled)

	away.up = false
	w.give(other.id)
	w.give(other.id)
	until("the others go on", func() bool { return other.store.Migration().Settled == 4 })
	require.Equal(t, ":2\r\n", other.command("APPEND", "key", "y"))
	w.kept, w.joined[away.id] = 4, 5
	w.give(away.id)
	away.up = true
	until("it is back", w.settled)
	require.Equal(t, "$2\r\nxy\r\n", away.command("GET", "key"))
}

// --shardmasters names another cluster by mistake, which has newer configs. In
// the second case, the shardmasters started anew from a survivor and have other
// configs with the same numbers. No shard may move.
func TestShardmastersOfAnotherClusterMoveNothing(t *testing.T) {
	for _, tc := range []struct {
		foreign bool
		problem string
	}{
		{true, "the shardmasters belong to another cluster, or know another group "},
		{false, "config 3 is missing or different on the shardmasters"},
	} {
		w := newWorld(t, 1, 2)
		w.faults = false
		for range 3 {
			w.reconfigure()
		}
		run := func(ms int) {
			for range ms {
				w.step()
			}
		}
		run(3000)
		require.True(t, w.settled())
		ours := w.configs

		theirs := newWorld(t, 2, 2)
		for range 9 {
			theirs.reconfigure()
		}
		w.configs, w.foreign = theirs.configs, tc.foreign
		for _, g := range w.groups {
			g.mover = migrate.New(migrate.Options{Group: g.id}) // restarted with the wrong --shardmasters
		}
		run(3000)
		for _, g := range w.groups {
			h := g.store.Migration()
			require.Equal(t, ours[3].Append(nil), h.Config.Append(nil))
			require.Contains(t, g.mover.Problem(), tc.problem)
		}

		w.configs, w.foreign = ours, false
		w.reconfigure()
		run(3000)
		require.True(t, w.settled(), "the right ones are followed again")
		require.Empty(t, w.groups[0].mover.Problem())
	}
}

// The shardmasters do not know the group.
func TestGroupWithoutAConfigSaysWhy(t *testing.T) {
	w := newWorld(t, 1, 1)
	w.faults = false
	m := migrate.New(migrate.Options{Group: 9})
	store := kv.NewSharded(9)
	for range 500 {
		w.step()
		for _, req := range m.Step(w.now, true, incarnationOf(9), store.Migration()).Requests {
			m.Answered(req.ID, w.answer(req), nil)
		}
	}
	require.Equal(t, "group 9 is in no config yet: diskvctl shard join 9 ADDRESS... makes it serve shards", m.Problem())
}

// The mover proposes to freeze a wanted batch once, and repeats the proposal if
// it had no effect.
func TestABatchIsFrozenWhenItIsWanted(t *testing.T) {
	m := migrate.New(migrate.Options{Group: 1, BatchBytes: 77})
	state := kv.Migration{Group: 1, Config: &shard.Config{Num: 5}, Settled: 5, Outgoing: []kv.Departure{
		{Config: 5, To: shard.Group{ID: 2}, Waiting: 10}, {Config: 5, To: shard.Group{ID: 3}, Waiting: 10},
	}}
	proposed := func(now time.Duration) [][]byte { return m.Step(now, true, 1, state).Propose }
	require.Empty(t, proposed(0), "nobody has asked")
	m.Wanted(release.Current, 5, 2, 1, 0)
	m.Wanted(release.Current, 4, 2, 0, 0)
	require.Empty(t, proposed(1), "not the next one, and another config")
	m.Wanted(release.Current, 5, 2, 0, 0)
	require.Equal(t, [][]byte{kv.MigrationFormat.AppendFreeze(nil, 5, 2, 0, 77)}, proposed(2))
	m.Wanted(release.Current, 5, 2, 0, 0)
	require.Empty(t, proposed(3), "it is on its way")
	require.Equal(t, [][]byte{kv.MigrationFormat.AppendFreeze(nil, 5, 2, 0, 77)}, proposed(2+2*time.Second), "it was lost")
	state.Outgoing[0].Batches, state.Outgoing[0].Waiting = 1, 5
	require.Empty(t, proposed(10*time.Second), "it is done")
	m.Wanted(release.Current, 5, 2, 1, 0)
	require.Equal(t, [][]byte{kv.MigrationFormat.AppendFreeze(nil, 5, 2, 1, 77)}, proposed(11*time.Second))
	m.Wanted(release.Current, 5, 2, 1, 0)
	m.Step(12*time.Second, false, 1, state)
	require.Empty(t, proposed(20*time.Second), "a follower drops its state")
}

// The first batches of a large migration freeze at once, and the others at the
// configured rate.
func TestMigrationIsRateLimited(t *testing.T) {
	const megabyte = 1 << 20
	m := migrate.New(migrate.Options{Group: 1, BatchBytes: megabyte, Rate: 10 * megabyte})
	state := kv.Migration{Group: 1, Config: &shard.Config{Num: 3}, Settled: 3, Outgoing: []kv.Departure{
		{Config: 3, To: shard.Group{ID: 2, Servers: []string{addr(2)}}, Waiting: 1000},
	}}
	frozen := func(from, to time.Duration) int {
		before := state.Outgoing[0].Batches
		for now := from; now < to; now += 10 * time.Millisecond {
			m.Wanted(release.Current, 3, 2, uint32(state.Outgoing[0].Batches), 0)
			for _, cmd := range m.Step(now, true, 1, state).Propose {
				require.Equal(t, kv.MigrationFormat.AppendFreeze(nil, 3, 2, uint32(state.Outgoing[0].Batches), megabyte), cmd)
				state.Outgoing[0].Batches++
			}
		}
		return state.Outgoing[0].Batches - before
	}
	require.Equal(t, 6, frozen(time.Minute, time.Minute+60*time.Millisecond), "half a second's worth, and one")
	require.InDelta(t, 50, frozen(time.Minute+60*time.Millisecond, time.Minute+5*time.Second), 1)
}

// After a lost connection, only the interrupted part of a chunk is sent again.
func TestChunkResumesAfterDisconnect(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.faults = false
	source, taker := w.groups[0], w.groups[1]
	w.give(source.id)
	for !w.settled() {
		w.step()
	}
	value := strings.Repeat("x", 5000)
	require.Equal(t, "+OK\r\n", source.command("SET", "key", value))
	w.give(taker.id)
	w.broken = make(map[string]bool)
	for !w.settled() {
		w.step()
	}
	require.Equal(t, fmt.Sprintf("$5000\r\n%s\r\n", value), taker.command("GET", "key"))
	require.Greater(t, len(w.broken), 15, "parts that were lost once")
}

// The old owner keeps serving the shards until the new owner has memory for
// them.
func TestFullGroupAsksForNoShards(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.faults = false
	steps := func(n int) {
		for range n {
			w.step()
		}
	}
	w.give(1)
	for i := 0; !w.settled(); i++ {
		require.Less(t, i, 10_000)
		w.step()
	}
	taker := w.groups[1]
	taker.mover.Full(true)
	w.give(2)
	steps(3000)
	require.EqualValues(t, len(w.configs)-1, taker.store.Migration().Config.Num)
	require.Equal(t, w.groups[0], w.serving("key"))
	taker.mover.Full(false)
	for i := 0; !w.settled(); i++ {
		require.Less(t, i, 10_000)
		w.step()
	}
	require.Equal(t, taker, w.serving("key"))
}

// seeds returns the number of random runs: one, or n at the full size.
func seeds(n uint64) uint64 { return size.Pick(1, n) }
