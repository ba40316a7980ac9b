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
	require.Equal(t, goldenFramedBatch, appendBatch(nil, raw))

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

// framesOf submits a pipeline at a follower. It returns the replies, and the number of frames in their slot.
func (g *rig) framesOf(commands ...string) (replies []string, frames int) {
	g.t.Helper()
	f := g.followers()[0]
	g.leader().r.opts.OnApplied = func(e paxos.Entry, _ Position, _ release.Level) {
		b, err := readFrames(e.Value, nil)
		require.NoError(g.t, err)
		frames = max(frames, len(b.Commands))
	}
	f.submit(commands...)
	g.run(100 * time.Millisecond)
	for _, c := range commands {
		replies = append(replies, string(f.replies[strings.Fields(c)[1]].Data))
	}
	require.Zero(g.t, g.leader().r.proposals.bytes)
	g.requireConverged()
	return replies, frames
}

func TestSmallCommandsOfAPipelineShareAFrame(t *testing.T) {
	replies, frames := numberingGroup(t).framesOf("set a 1", "set b 2", "set c "+largeValue, "set d 4", "set e 5")
	require.Equal(t, []string{"1", "2", "3", "4", "5"}, replies)
	require.Equal(t, 3, frames)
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

func (d *meddler) Screen(command []byte) (replacement, refusal []byte) {
	if string(command) == d.refuses {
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

func TestDispatcherActsBetweenTheCommandsOfAFrame(t *testing.T) {
	for _, tc := range []struct {
		meddler
		replies []string
		frames  int
		last    []bool
	}{
		{meddler{}, []string{"1", "2", "3"}, 1, []bool{false, false, true}},
		{meddler{refuses: "set b 2"}, []string{"1", "-no", "2"}, 3, []bool{false, true}},
		{meddler{wakes: "set a 1"}, []string{"1", "3", "4"}, 4, []bool{false, false, true}},
	} {
		g := numberingGroup(t)
		tc.r = g.leader().r
		tc.r.SetDispatcher(&tc.meddler)
		replies, frames := g.framesOf("set a 1", "set b 2", "set c 3")
		require.Equal(t, tc.replies, replies)
		require.Equal(t, tc.frames, frames)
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
