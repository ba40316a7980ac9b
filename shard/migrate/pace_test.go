package migrate_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/migrate"
)

const kib, mib = 1 << 10, 1 << 20

// demands are those on one group of a [pacedMove].
type demands struct {
	busy          bool
	memory, limit int64
}

// pacedMove moves shards between two movers with the default options. Each answer and each log entry takes a fixed time.
type pacedMove struct {
	shards, shardBytes int
	source, target     demands
	delay              time.Duration // default: one step
}

// moveRecord has what a move has done.
type moveRecord struct {
	took     time.Duration
	chunks   []int // the sizes that the target has asked for
	inFlight int   // the most chunks in the target's log at a time
	frozen   int64 // the bytes of the largest batch
}

func (p pacedMove) run(t *testing.T) (r moveRecord) {
	t.Helper()
	const step = 500 * time.Microsecond
	w := newWorld(t, 1, 2)
	w.faults = false
	w.give(1)
	for !w.settled() {
		w.step()
	}
	source, target := w.groups[0], w.groups[1]
	var tags []string
	taken := make(map[shard.ID]bool)
	for i := 0; len(tags) < p.shards; i++ {
		tag := fmt.Sprintf("{%d}", i)
		if id := shard.Of([]byte(tag)); source.store.Shards().ShardState(id).Serves() && !taken[id] {
			taken[id] = true
			tags = append(tags, tag)
		}
	}
	for i := range p.shards * p.shardBytes / (16 * kib) {
		require.Equal(t, "+OK\r\n", source.command("SET", tags[i%p.shards]+strconv.Itoa(i), strings.Repeat("x", 16*kib)))
	}
	w.give(2)
	for _, g := range w.groups {
		g.apply(kv.MigrationFormat.AppendTakeConfig(nil, w.configs[len(w.configs)-1], nil))
		g.mover = migrate.New(migrate.Options{Group: g.id})
	}
	var events []flight
	later := func(do func()) { events = append(events, flight{at: r.took + max(p.delay, step), do: do}) }
	var answer func(migrate.Request)
	answer = func(req migrate.Request) {
		size, _ := strconv.Atoi(string(req.Args[4]))
		batch, _ := kv.MigrationFormat.CursorBatch(req.Args[3])
		config := source.store.Migration().Config.Num
		frozen, ok := source.store.Shards().Outgoing(config, 2, batch)
		if !ok {
			source.mover.Wanted(release.Current, config, 2, batch, size)
			later(func() { answer(req) })
			return
		}
		r.chunks = append(r.chunks, size)
		chunk, err := frozen.Chunk(req.Args[3], size)
		require.NoError(t, err)
		reply, err := migrate.AppendPart(nil, chunk, 0, kv.MaxChunk, 0)
		target.mover.Answered(req.ID, read(t, reply), err)
	}
	logged, kept := 0, int64(0)
	for ; len(target.store.Migration().Incoming) > 0; r.took += step {
		require.Less(t, r.took, time.Minute)
		for len(events) > 0 && events[0].at <= r.took {
			do := events[0].do
			events = events[1:]
			do()
		}
		for _, command := range p.source.step(source, r.took).Propose {
			later(func() {
				source.apply(command)
				total := source.store.Migration().Outgoing[0].Bytes
				r.frozen = max(r.frozen, total-kept)
				kept = total
			})
		}
		out := p.target.step(target, r.took)
		for _, req := range out.Requests {
			if string(req.Args[0]) == "DISKV.PULL" {
				later(func() { answer(req) })
			}
		}
		for _, command := range out.Propose {
			logged++
			r.inFlight = max(r.inFlight, logged)
			later(func() {
				later(func() { // the log is slower than an answer
					logged--
					require.Equal(t, "+OK\r\n", target.apply(command))
				})
			})
		}
	}
	require.Equal(t, p.shards*p.shardBytes/(16*kib), target.store.Keys())
	return r
}

func (d demands) step(g *group, now time.Duration) migrate.Output {
	load := migrate.Load{Memory: d.memory, Limit: d.limit}
	if d.busy {
		load.Requests = 1 + uint64(now/(50*time.Millisecond))
	}
	g.mover.SetLoad(load)
	return g.mover.Step(now, true, g.incarnation, g.store.Migration())
}

func TestAnIdleClusterMovesInLargeStepsWithoutRests(t *testing.T) {
	r := pacedMove{shards: 64, shardBytes: 128 * kib}.run(t)
	require.Equal(t, mib, slices.Min(r.chunks))
	require.Greater(t, r.inFlight, 1)
	require.InDelta(t, 4*mib, r.frozen, 200*kib)
	require.Less(t, r.took, 30*time.Millisecond)
}

func TestABusyTargetTakesOneSmallChunkAtATimeAndRests(t *testing.T) {
	r := pacedMove{shards: 64, shardBytes: 64 * kib, target: demands{busy: true}}.run(t)
	require.Equal(t, 64*kib, slices.Max(r.chunks))
	require.Equal(t, 1, r.inFlight)
	require.LessOrEqual(t, r.frozen, int64(256*kib), "the source learns it from the chunks")
	work := time.Duration(len(r.chunks)) * 1500 * time.Microsecond
	require.Greater(t, r.took, 2*work)
	require.Less(t, r.took, 500*time.Millisecond, "no rest takes it below 8 MiB/s")
}

func TestABusySourceFreezesLittleAtATime(t *testing.T) {
	r := pacedMove{shards: 64, shardBytes: 64 * kib, source: demands{busy: true}}.run(t)
	require.LessOrEqual(t, r.frozen, int64(256*kib))
}

func TestDistantMembersTakeLargerStepsBesideRequests(t *testing.T) {
	r := pacedMove{shards: 64, shardBytes: 64 * kib, source: demands{busy: true}, target: demands{busy: true}, delay: 10 * time.Millisecond}.run(t)
	require.Equal(t, 256*kib, r.chunks[len(r.chunks)-1])
	require.Greater(t, r.frozen, int64(384*kib))
}

func TestAFrozenShardDoesNotWaitForRequestsOrTheCap(t *testing.T) {
	r := pacedMove{shards: 1, shardBytes: 8 * mib, target: demands{busy: true, limit: mib}}.run(t)
	require.Equal(t, 256*kib, r.chunks[len(r.chunks)-1])
	require.Greater(t, r.inFlight, 1)
	require.Less(t, r.took, 100*time.Millisecond)
}

func TestABusyTargetRestsAfterALargeShard(t *testing.T) {
	p := pacedMove{shards: 1, shardBytes: 6 * mib, target: demands{busy: true}, delay: 4 * time.Millisecond}
	one := p.run(t).took
	require.Greater(t, one, 125*time.Millisecond, "longer than a small batch may take with its rest")
	p.shards = 2
	require.Greater(t, p.run(t).took, 3*one)
}

// leaving returns the state of a group that gives ten shards to each of some groups.
func leaving(targets ...shard.GroupID) kv.Migration {
	state := kv.Migration{Group: 1, Config: &shard.Config{Num: 5}, Settled: 5}
	for _, id := range targets {
		state.Outgoing = append(state.Outgoing, kv.Departure{Config: 5, To: shard.Group{ID: id}, Waiting: 10})
	}
	return state
}

func TestTheLastBatchCountsAndAWantExpiresDuringItsDebt(t *testing.T) {
	m, state := migrate.New(migrate.Options{Group: 1, Rate: mib}), leaving(2, 3)
	m.Wanted(release.Current, 5, 2, 0, 0)
	require.Len(t, m.Step(0, true, 1, state).Propose, 1)
	state.Outgoing[0] = kv.Departure{Config: 5, To: shard.Group{ID: 2}, Batches: 1, Shards: 10, Bytes: 10 * mib}
	m.Step(time.Second, true, 1, state)
	m.Wanted(release.Current, 5, 3, 0, 0)
	require.Empty(t, m.Step(2*time.Second, true, 1, state).Propose, "the cap")
	require.Empty(t, m.Step(11*time.Second, true, 1, state).Propose, "group 3 has stopped asking")
	m.Wanted(release.Current, 5, 3, 0, 0)
	require.Len(t, m.Step(12*time.Second, true, 1, state).Propose, 1)
}

// Group 3 may freeze the batch at any time after the question, so the debt for the chunk of group 1 must not end the questions.
func TestAWantedBatchIsPulledDespiteTheDebtOfAnotherStream(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.faults = false
	w.give(1)
	for !w.settled() {
		w.step()
	}
	source := w.groups[0]
	require.Equal(t, "+OK\r\n", source.command("SET", "key", strings.Repeat("x", 32*kib)))
	w.give(2)
	config := w.configs[len(w.configs)-1]
	source.apply(kv.MigrationFormat.AppendTakeConfig(nil, config, nil))
	source.apply(kv.MigrationFormat.AppendFreeze(nil, config.Num, 2, 0, mib))
	frozen, _ := source.store.Shards().Outgoing(config.Num, 2, 0)
	chunk, err := frozen.Chunk(nil, mib)
	require.NoError(t, err)
	reply, err := migrate.AppendPart(nil, chunk, 0, mib, 0)
	require.NoError(t, err)

	m := migrate.New(migrate.Options{Group: 2, Rate: kib})
	state := kv.Migration{Group: 2, Config: config, Incoming: []kv.Incoming{
		{Config: config.Num, From: shard.Group{ID: 1}, To: 2}, {Config: config.Num, From: shard.Group{ID: 3}, To: 2},
	}}
	pulls := func(now time.Duration) []migrate.Request {
		return slices.DeleteFunc(m.Step(now, true, 1, state).Requests, func(r migrate.Request) bool { return string(r.Args[0]) != "DISKV.PULL" })
	}
	first := pulls(0)
	require.Len(t, first, 2)
	m.Answered(first[0].ID, read(t, reply), nil)
	m.Answered(first[1].ID, fail(migrate.CodeNotYet), nil)
	require.Len(t, pulls(time.Second), 1)
}

func TestLittleMemoryMeansSmallerSteps(t *testing.T) {
	r := pacedMove{shards: 32, shardBytes: 128 * kib, target: demands{memory: 16 * mib}}.run(t)
	require.Equal(t, 256*kib, slices.Max(r.chunks))
	require.LessOrEqual(t, r.frozen, int64(mib))
}

func TestTheCapHoldsAtEitherGroupAndForAnySizeOfShards(t *testing.T) {
	capped := demands{limit: 16 * mib}
	for _, p := range []pacedMove{
		{shards: 64, shardBytes: 128 * kib, source: capped},
		{shards: 64, shardBytes: 128 * kib, target: capped},
		{shards: 2, shardBytes: 6 * mib, source: capped},
	} {
		took := p.run(t).took
		require.Greater(t, took, 350*time.Millisecond, "the last batch does not wait: %+v", p)
		require.Less(t, took, 550*time.Millisecond, "%+v", p)
	}
}
