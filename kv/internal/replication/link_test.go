package replication

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/upstream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/types"
)

// fakeStore is a host, its target and its copy. It executes no command, and answers each with its failure.
type fakeStore struct {
	failure  string
	excess   int64 // bytes above the memory limit
	resident int64 // of the copy
	executed int
}

func (s *fakeStore) Full(reserve int64) bool              { return s.excess > reserve }
func (s *fakeStore) Live() Target                         { return s }
func (s *fakeStore) NewCopy() Copy                        { return s }
func (s *fakeStore) Stage(_ Copy, fill func(Target))      { fill(s) }
func (s *fakeStore) SwapIn(Copy, *request.Command) string { return s.failure }
func (s *fakeStore) Memory() int64                        { return s.resident }
func (s *fakeStore) Resident() int64                      { return s.resident }
func (*fakeStore) Bytes() int64                           { return 0 }
func (*fakeStore) Prefetch(uint8, [][]byte)               {}
func (*fakeStore) Pause() bool                            { return true }

func (s *fakeStore) Execute(cmd *request.Command, _ *request.Admission) Outcome {
	s.executed++
	return Outcome{DB: cmd.DB, Failure: s.failure, Last: cmd.Args}
}

// follower is a link that follows a source, on a fake store.
type follower struct {
	Link
	store fakeStore
	at    StepFacts
}

func newFollower() *follower {
	table := request.NewTable(types.Commands()...).With(Commands...)
	f := &follower{at: StepFacts{Level: release.Current, Date: 1, MemoryLimit: 1000, Space: new(keyspace.NewSpace()), Commands: table}}
	f.State.Follow("source:6379")
	return f
}

// next returns the next step, with a unit of 10 bytes for each line.
func (f *follower) next(kind upstream.Kind, lines ...string) []byte {
	step := upstream.Step{Kind: kind, Link: f.State.Link, Number: f.State.Steps + 1, Text: "history"}
	for _, line := range lines {
		step.Units = append(step.Units, upstream.Unit{Length: 10, Commands: [][][]byte{bytes.Fields([]byte(line))}})
	}
	return step.Encode(nil)
}

func (f *follower) apply(step []byte) string { return f.Apply(step, f.at, &f.store) }

func (f *follower) take(t *testing.T, kinds ...upstream.Kind) {
	t.Helper()
	for _, kind := range kinds {
		require.Empty(t, f.apply(f.next(kind)))
	}
}

func TestOnlyTheNextStepOfTheNewestLinkTakesEffect(t *testing.T) {
	f := newFollower()
	f.take(t, upstream.Claim)
	deposed := f.next(upstream.Begin)
	f.take(t, upstream.Claim)
	require.Equal(t, errStaleStep, f.apply(deposed))

	begin := f.next(upstream.Begin)
	require.Empty(t, f.apply(begin))
	require.Equal(t, errStaleStep, f.apply(begin))
	require.NotNil(t, f.Staged)

	f.store.failure = "ERR no good"
	require.Regexp(t, "^ERR in the full copy, .* was refused: no good$", f.apply(f.next(upstream.Load, "SET k v")))
	require.Equal(t, upstream.Stopped, f.State.Phase)
	require.Nil(t, f.Staged, "a stopped link frees its copy")
}

func TestTheStreamStopsBeforeACommandThatNoSourceMaySend(t *testing.T) {
	for _, line := range []string{"NOSUCH k", "DISKV.FOLLOW other:1"} {
		f := newFollower()
		f.take(t, upstream.Claim, upstream.Begin, upstream.Switch)
		require.Contains(t, f.apply(f.next(upstream.Apply, "SET a 1", line, "SET b 1")), "at offset 10 of the stream, diskv lacks the command")
		require.Equal(t, 1, f.store.executed)
		require.Empty(t, f.State.ID, "only a full copy gets past that place")
	}
}

func TestALimitKeepsThePositionInTheStream(t *testing.T) {
	f := newFollower()
	f.take(t, upstream.Claim, upstream.Begin, upstream.Switch)
	f.store.failure = command.ErrDBIndex
	require.Contains(t, f.apply(f.next(upstream.Apply, "SET k v")), "raise --databases")
	require.Equal(t, upstream.Position{ID: "history"}, f.State.Position)
}

func TestACopyMayPassTheMemoryLimitALittleIfItFitsAlone(t *testing.T) {
	load := func(excess, resident int64) string {
		f := newFollower()
		f.take(t, upstream.Claim, upstream.Begin)
		f.at.Space.Keys = 1
		f.store = fakeStore{excess: excess, resident: resident}
		return f.apply(f.next(upstream.Load, "SET k v"))
	}
	require.Empty(t, load(400, 1000))
	require.Contains(t, load(401, 1000), upstream.NoMemory+upstream.Crowded)
	require.Contains(t, load(1, 1001), upstream.NoMemory)
	require.NotContains(t, load(1, 1001), upstream.Crowded)
}

func TestKeysAreWithheldFromADiscardUntilTheSwitch(t *testing.T) {
	f := newFollower()
	get := &request.Admission{Keyed: true}
	f.take(t, upstream.Claim, upstream.Begin)
	require.False(t, f.Withholds(get))
	f.take(t, upstream.Discard)
	require.True(t, f.Withholds(get))
	f.take(t, upstream.Switch)
	require.False(t, f.Withholds(get))
}
