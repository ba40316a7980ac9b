package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/paxos"
)

var goldenFramedBatch = golden.Hex(`
	03                  // version
	0300000000000000 02 // origin
	0100000000000000    // time
	0200000000000000    // wall offset
	0300000000000000    // memory limit
	0400000000000000    // working memory
	02000000            // frames
	20000000 4f 0b 0700000000000000 0200000000000000 0900000000000000 0100 61 0100 62
	01000000 63`)

func TestFramedBatchGolden(t *testing.T) {
	raw, err := readFrames(goldenFramedBatch, nil)
	require.NoError(t, err)

	headed := func(number uint64, body string) []byte {
		return origin.Head{Kind: origin.Command, Origin: 7, Number: number, Seen: 9}.Append(nil, []byte(body))
	}
	b, err := ReadBatch(goldenFramedBatch)
	require.NoError(t, err)
	require.Equal(t, Batch{
		Origin: paxos.Ballot{Round: 3, Replica: 2}, Time: 1, WallOffset: 2, MemoryLimit: 3, WorkingMemory: 4,
		Commands: [][]byte{headed(2, "a"), headed(3, "b"), []byte("c")},
	}, b)

	raw.framed = false
	b, err = ReadBatch(appendBatch(nil, raw))
	require.NoError(t, err)
	require.Equal(t, raw, b, "earlier versions have no frames")
}

// numberingGroup returns a group of three with origins.
func numberingGroup(t *testing.T) *rig {
	t.Helper()
	g := newRig(t, 3, Options{})
	g.numbering = true
	g.startAll()
	g.run(3 * time.Second)
	return g
}

// splitRuns replaces the reply to each run by those to its steps.
func splitRuns(replies []Reply) (single []Reply) {
	for _, r := range replies {
		run, ok := r.Token.(*Run)
		if !ok {
			single = append(single, r)
			continue
		}
		run.End(r)
		for _, step := range run.Steps {
			single = append(single, Reply{Token: step.Token, Outcome: step.Outcome, Data: step.Reply, Slot: step.Slot})
		}
	}
	return single
}

// repliesTo submits a run at a follower. It returns the replies, and the numbers that the run has used.
func (g *rig) repliesTo(commands ...string) (replies []string, numbers uint64) {
	g.t.Helper()
	f := g.followers()[0]
	f.submit(commands...)
	g.run(100 * time.Millisecond)
	for _, c := range commands {
		replies = append(replies, string(f.replies[strings.Fields(c)[1]].Data))
	}
	require.Zero(g.t, g.leader().r.proposals.bytes)
	g.requireConverged()
	return replies, f.r.machine.origins()[f.r.id.Index].Last
}

func TestRunHasOneNumberFromItsLevelOn(t *testing.T) {
	for level, want := range map[release.Level]uint64{release.Runs - 1: 3, release.Runs: 1} {
		g := newRig(t, 3, Options{})
		for _, m := range g.members {
			m.level = level
		}
		g.numbering = true
		g.startAll()
		g.run(3 * time.Second)
		replies, numbers := g.repliesTo("set a 1", "set b "+largeValue, "set c 3")
		require.Equal(t, []string{"1", "2", "3"}, replies)
		require.Equal(t, want, numbers)
	}
}

func TestRepliesToWritesFillTheMemoryOfTheirRun(t *testing.T) {
	step := &Step{run: &Run{Allow: &Allowance{Room: make([]byte, 0, 5)}}}
	first, _ := moveReply(step, []byte("abc"))
	_, moved := moveReply(step, []byte("def"))
	require.False(t, moved)
	second, _ := moveReply(step, []byte("gh"))
	require.Equal(t, "abc!", string(append(first, '!')))
	require.Equal(t, "gh", string(second))
}

// meddler is a dispatcher that refuses one command, and puts its own behind another.
type meddler struct {
	Dispatcher
	r              *Replica
	refuses, wakes string
	ends           []bool
}

func (d *meddler) Holds() bool               { return false }
func (d *meddler) Waiting() (some, due bool) { return d.wakes != "", false }

func (d *meddler) Screen(entry []byte) (replacement, refusal []byte) {
	if _, command, _ := origin.Cut(entry); string(command) == d.refuses {
		return nil, []byte("-no")
	}
	return nil, nil
}

func (d *meddler) Proposed(command []byte, last bool) {
	d.ends = append(d.ends, last)
	if string(command) == d.wakes {
		d.r.ProposeNext("pop", []byte("set pop 1"))
	}
}

func TestDispatcherActsBetweenTheStepsOfARun(t *testing.T) {
	for _, tc := range []struct {
		meddler
		replies []string
		last    []bool
	}{
		{meddler{}, []string{"1", "2", "3"}, nil},
		{meddler{refuses: "set b 2"}, []string{"1", "-no", "2"}, []bool{false, true}},
		{meddler{wakes: "set a 1"}, []string{"1", "3", "4"}, []bool{false, false, true}},
	} {
		g := numberingGroup(t)
		tc.r = g.leader().r
		tc.r.SetDispatcher(&tc.meddler)
		replies, numbers := g.repliesTo("set a 1", "set b 2", "set c 3")
		require.Equal(t, tc.replies, replies)
		require.EqualValues(t, 1, numbers)
		require.Equal(t, tc.last, tc.ends)
	}
}

func TestSkippedCommandOutlivesItsBatch(t *testing.T) {
	var p proposals
	unpacked := []byte("set a 1")
	p.skip(0, &proposal{tokens: []Token{relayed{}}}, unpacked, true)
	clear(unpacked)
	require.Equal(t, "set a 1", string(p.skipped[0].bytes))
}
