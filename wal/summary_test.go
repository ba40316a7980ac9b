package wal

import (
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// summarized returns a closed log with the tags 1 to 10, two in each segment, and its summary.
func summarized(t *testing.T) (dir string, summary []byte) {
	t.Helper()
	dir = tempDir(t)
	o := quiet()
	a := watch(&o)
	l, err := Create(dir, testID, []byte("first"), o)
	require.NoError(t, err)
	for tag := uint64(1); tag < 10; tag += 2 {
		ready(t, l)
		require.True(t, a.wait(l.Append([]Record{data(tag, "a"), state(fmt.Sprint("after ", tag)), data(tag+1, "b")})))
		l.Roll()
		eventually(t, func() bool { return l.Segments() == int(tag/2+2) })
	}
	summary = l.Summary()
	require.NoError(t, l.Close())
	return dir, summary
}

// openCovered returns the log, the first tags of the skipped segments, and the replayed records.
func openCovered(t *testing.T, dir string, summary []byte, covered uint64) (l *Log, skipped []uint64, replayed []Record) {
	t.Helper()
	o := quiet()
	o.Summary, o.Covered = summary, covered
	o.OnSkip = func(firstTag uint64, _ int64) { skipped = append(skipped, firstTag) }
	l, report, err := Open(dir, o, func(r Record) error {
		replayed = append(replayed, r)
		return nil
	})
	require.NoError(t, err)
	require.Equal(t, []any{l.Bytes(), l.FirstIndex()}, []any{report.Bytes, report.FirstIndex})
	return l, skipped, replayed
}

func TestOpenReadsOnlyWhatItReplays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, summary := summarized(t)
		l, skipped, replayed := openCovered(t, dir, summary, 6)
		require.Equal(t, []uint64{1, 3}, skipped)
		require.Equal(t, "after 3", string(replayed[0].Payload))
		require.EqualValues(t, 5, replayed[1].Tag)
		kept, err := l.Read(1, 10, 1<<20)
		require.NoError(t, err)
		require.Len(t, kept, 10)
		require.Equal(t, summary, l.Summary())
		require.NoError(t, NewChecker(l, nil).CheckAll())
		require.NoError(t, l.DropThrough(2))
		require.NoError(t, l.Close())

		content, err := os.ReadFile(segmentPath(dir, 2))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(segmentPath(dir, 2), make([]byte, len(content)), 0o600))
		l, skipped, _ = openCovered(t, dir, summary, 100)
		require.Equal(t, []uint64{3, 5, 7, 9}, skipped, "an older summary serves too")
		require.ErrorAs(t, NewChecker(l, nil).Scrub(), new(*CorruptionError))
		require.NoError(t, l.Close())
	})
}

func TestOpenIgnoresASummaryThatDoesNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, summary := summarized(t)
		_, segments := decodeSummary(summary)
		changed := func(change func(s []segment)) []byte {
			s := slices.Clone(segments)
			change(s)
			return encodeSummary(testID, s)
		}
		for name, wrong := range map[string][]byte{
			"none":          nil,
			"torn":          summary[:len(summary)-1],
			"another log":   encodeSummary(testID+1, segments),
			"a later start": encodeSummary(testID, segments[1:]),
			"a longer file": changed(func(s []segment) { s[0].size++ }),
			"other records": changed(func(s []segment) { s[1].last++ }),
		} {
			l, skipped, replayed := openCovered(t, dir, wrong, 6)
			require.Empty(t, skipped, name)
			require.Len(t, replayed, 16, name)
			require.NoError(t, l.Close())
		}
	})
}

var summarizedSegment = segment{number: 1, prior: 2, last: 3, data: 4, firstTag: 5, minTag: 6, maxTag: 7, entries: 8, size: 9, ending: 10}

func TestSummaryFormat(t *testing.T) {
	const golden = "646b7677616c736d" + "01" + "8877665544332211" + "01000000" +
		"01000000000000000200000000000000030000000000000004000000000000000500000000000000" +
		"06000000000000000700000000000000080000000000000009000000000000000a00000000000000" + "bf1a0fd9"
	require.Equal(t, golden, hex.EncodeToString(encodeSummary(testID, []segment{summarizedSegment})))
}

func FuzzSummary(f *testing.F) {
	f.Add(encodeSummary(testID, []segment{summarizedSegment}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if logID, segments := decodeSummary(b); len(segments) > 0 {
			require.Equal(t, b, encodeSummary(logID, segments))
		}
	})
}
