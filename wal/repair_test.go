package wal

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/sys/vfs"
)

// damagedEnds are bytes after the end of a log that a repair truncates.
var damagedEnds = map[string]struct {
	extra   string
	suspect bool
}{
	"torn":    {"\x2d" + frameMagic + strings.Repeat("\x00", 1200) + "end", false},
	"suspect": {strings.Repeat("g", 900), true},
}

// endLog creates a log of two segments in base/wal with extra bytes after its end. It
// returns the path of the tail and the records that the log replays.
func endLog(t *testing.T, base, extra string) (tail string, full []string) {
	t.Helper()
	dir := filepath.Join(base, "wal")
	o := quiet()
	o.SegmentBytes = 500
	fill(t, dir, o,
		[]Record{data(1, strings.Repeat("1", 300)), data(2, strings.Repeat("2", 300))},
		[]Record{data(3, "3"), state("promised")}, []Record{data(4, "4")})
	tail = segmentPath(dir, 2)
	whole, err := os.ReadFile(tail)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(tail, append(whole, extra...), 0o600))
	return tail, []string{`0 state tag 0 "state 0"`, say(withIndex(data(1, strings.Repeat("1", 300)), 1)), say(withIndex(data(2, strings.Repeat("2", 300)), 2)),
		`3 data tag 3 "3"`, `4 state tag 0 "promised"`, `5 data tag 4 "4"`}
}

func withIndex(r Record, index uint64) Record {
	r.Index = index
	return r
}

func TestRepair(t *testing.T) {
	for what, end := range damagedEnds {
		t.Run(what, func(t *testing.T) {
			base := tempDir(t)
			tail, full := endLog(t, base, end.extra)
			dir := filepath.Join(base, "wal")
			o := quiet()
			o.Quarantine = filepath.Join(base, "kept")
			before := golden.Tree(t, base)
			if end.suspect {
				_, err := Repair(dir, o, false)
				require.ErrorIs(t, err, ErrSuspect)
				require.Equal(t, before, golden.Tree(t, base), "nothing is changed")
			}
			report, err := Repair(dir, o, end.suspect)
			require.NoError(t, err)
			require.Equal(t, end.suspect, report.Suspect)
			kept, err := os.ReadFile(report.Cut.Kept)
			require.NoError(t, err)
			require.Equal(t, end.extra, string(kept))
			require.FileExists(t, tail)

			after := golden.Tree(t, base)
			again, err := Repair(dir, o, false)
			require.NoError(t, err)
			require.False(t, again.Suspect)
			require.Nil(t, again.Cut)
			require.Equal(t, after, golden.Tree(t, base), "a second one finds nothing to do")
			got, opened := reopen(t, dir)
			require.Equal(t, full, got)
			require.False(t, opened.Suspect)
		})
	}
}

func TestRepairRefusesDamage(t *testing.T) {
	base := tempDir(t)
	tail, _ := endLog(t, base, "")
	first := segmentPath(filepath.Join(base, "wal"), 1)
	b, err := os.ReadFile(first)
	require.NoError(t, err)
	b[200] ^= 1
	require.NoError(t, os.WriteFile(first, b, 0o600))
	before := golden.Tree(t, base)
	_, err = Repair(filepath.Dir(filepath.Dir(tail)), quiet(), true)
	require.ErrorAs(t, err, new(*CorruptionError))
	require.Equal(t, before, golden.Tree(t, base))
}

// TestCrashAtEveryStepOfARepair interrupts a repair at each step. The records before the
// end must remain, and the bytes after it must be in the log or in the quarantine. A
// suspect end must stay suspect until it is fully accepted. A second repair must complete
// the first.
func TestCrashAtEveryStepOfARepair(t *testing.T) {
	for what, end := range damagedEnds {
		t.Run(what, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, 2))
			base := tempDir(t)
			_, full := endLog(t, base, end.extra)
			recorder := recorderOf(t, vfs.OS, base)
			begin := recorder.Position()
			const dir = "wal"
			o := quiet()
			o.FS, o.Quarantine = recorder, "kept"
			_, err := Repair(dir, o, true)
			require.NoError(t, err)
			pending := 0
			for at, disk := range vfs.Replay(recorder.Recording()) {
				if at < begin {
					continue
				}
				for _, v := range disk.Variants(rng, 3) {
					hint := fmt.Sprintf("power cut after operation %d, %v", at, v)
					o.FS = disk.CrashClone(v)
					var got []string
					report, err := Scan(o.FS, dir, func(_ uint64, r Record, _ int64) error {
						if r.Type == TypeData || r.Type == TypeState {
							got = append(got, say(r))
						}
						return nil
					})
					require.NoError(t, err, hint)
					require.Equal(t, full[1:], got, hint)
					if report.Cut == nil {
						require.True(t, keptIn(t, o.FS, end.extra), "%s: the quarantine has the truncated bytes", hint)
					}
					if end.suspect && report.Cut != nil {
						require.True(t, report.Suspect, hint)
					}
					if report.Suspect {
						pending++
						_, err := Repair(dir, o, false)
						require.ErrorIs(t, err, ErrSuspect, hint)
					}
					_, err = Repair(dir, o, true)
					require.NoError(t, err, hint)
					require.True(t, keptIn(t, o.FS, end.extra), hint)
					replay, replayed := collect()
					l, report, err := Open(dir, o, replay)
					require.NoError(t, err, hint)
					require.NoError(t, l.Close(), hint)
					require.Equal(t, full, *replayed, hint)
					require.False(t, report.Suspect, hint)
				}
			}
			require.Equal(t, end.suspect, pending > 0)
		})
	}
}

// keptIn reports whether a file in the quarantine has the content.
func keptIn(t *testing.T, fsys vfs.FS, content string) bool {
	t.Helper()
	for name, c := range treeOf(t, fsys, "/") {
		if strings.HasPrefix(name, "kept/") && c == content {
			return true
		}
	}
	return false
}
