package origin_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/state/clienttag"
	"diskv/internal/state/origin"
)

var goldenBundle = golden.Hex(`
	4f 0e            // tag, bundle
	28000000 4f 0d   // length, tag, run
	0700000000000000 // origin
	0200000000000000 // number
	0900000000000000 // seen
	03 00010000      // ordered and counted, bound
	05 03 01 683a31 6e
	b0 61            // step
	03000000 b1 6263 // last step`)

var goldenTerms = origin.Terms{Client: clienttag.New("h:1", "n"), Ordered: true, Counted: true, Bound: 256}

// stepsOf returns the entries of a run of origin 7.
func stepsOf(number uint64, commands ...string) [][]byte {
	var encoded [][]byte
	for _, c := range commands {
		encoded = append(encoded, []byte(c))
	}
	b := origin.NewBundle(&goldenTerms, encoded)
	b.SetHead(origin.Head{Origin: 7, Number: number, Seen: 9})
	return slices.Collect(b.Entries())
}

func TestBundleGolden(t *testing.T) {
	b, n := origin.ReadBundle(goldenBundle)
	require.Equal(t, 2, n)
	steps := slices.Collect(b.Entries())
	require.Equal(t, stepsOf(2, "a", "bc"), steps)
	require.Equal(t, goldenTerms, origin.TermsOf(steps[0]))

	first, body, _ := origin.Cut(steps[0])
	require.Equal(t, origin.Head{Kind: origin.Command, Step: first.Step, Origin: 7, Number: 2, Seen: 9}, first)
	require.True(t, first.Step.IsFirst() && !first.Step.IsLast())
	require.Equal(t, "a", string(body))
	last, body, _ := origin.Cut(steps[1])
	require.True(t, last.Step.IsLater() && last.Step.IsLast())
	require.Equal(t, "bc", string(body))
}

// echo is a state machine with origin 7. The reply to a command is the command.
type echo struct {
	table origin.Table
	run   origin.Run
}

func newEcho() *echo {
	m := new(echo)
	m.table.Apply(nil, 10, origin.Head{Kind: origin.Register, Origin: 7}, nil, nil)
	return m
}

func (m *echo) apply(steps [][]byte) (replies []string) {
	for _, step := range steps {
		h, body, _ := origin.Cut(step)
		if h.Step.IsFirst() {
			m.run.Begin(&m.table, h, origin.TermsOf(step))
		}
		reply := m.run.Apply(nil, 11, h, body, func(dst, command []byte) []byte { return append(dst, command...) })
		replies = append(replies, string(reply))
	}
	return replies
}

func (m *echo) kept() (replies []string) {
	for r := range m.table[0].Replies() {
		replies = append(replies, string(r.Data))
	}
	return replies
}

func TestRunUsesOneNumber(t *testing.T) {
	m := newEcho()
	require.Equal(t, []string{"", ""}, m.apply(stepsOf(2, "c", "d")), "too early")
	require.Equal(t, []string{"a", "b"}, m.apply(stepsOf(1, "a", "b")))
	require.Equal(t, []string{"", ""}, m.apply(stepsOf(1, "a", "b")), "a copy")
	require.Equal(t, []string{"c", "d"}, m.apply(stepsOf(2, "c", "d")))
	require.Equal(t, []string{""}, m.apply(stepsOf(3, "e", "f")[1:]), "no run is open")
	require.Equal(t, []string{"a", "b", "c", "d"}, m.kept())
}

func TestKeptRepliesTellThePrefix(t *testing.T) {
	m := newEcho()
	require.Equal(t, []string{"a", origin.SentBack, ""}, m.apply(stepsOf(1, "a", origin.SentBack, "c")))
	require.Equal(t, []string{"a", origin.SentBack}, m.kept())
	require.False(t, m.run.IsOpen())
}

func TestLeaderRewritesACopyOfAStep(t *testing.T) {
	m, steps := newEcho(), stepsOf(1, "a", "b", "c", "d")
	rewritten := [][]byte{
		origin.Refuse(steps[0], []byte("-"), false), origin.Replace(steps[1], []byte("B")), origin.Refuse(steps[2], []byte("-end"), true), steps[3],
	}
	require.Equal(t, []string{"-", "B", "-end", ""}, m.apply(rewritten))
	require.Equal(t, stepsOf(1, "a", "b", "c", "d"), steps, "the origin may send them again")
}

func FuzzReadBundle(f *testing.F) {
	f.Add(goldenBundle)
	f.Add(append(bytes.Clone(goldenBundle), 0, 0, 0, 0))
	f.Fuzz(func(t *testing.T, request []byte) {
		b, n := origin.ReadBundle(request)
		if n == 0 {
			return
		}
		entries := slices.Collect(b.Entries())
		require.Len(t, entries, n)
		for _, entry := range entries {
			h, body, _ := origin.Cut(entry)
			require.True(t, bytes.HasSuffix(entry, body))
			if h.Kind == origin.Command {
				require.Equal(t, entry, origin.Replace(entry, body))
			}
		}
	})
}
