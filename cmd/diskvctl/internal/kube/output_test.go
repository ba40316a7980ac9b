package kube

import (
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
)

func sumOf(output string) string {
	var sum outputSum
	_, _ = io.WriteString(&sum, output)
	return sum.String()
}

func TestOutputArrivesWholeOrTheRunFails(t *testing.T) {
	for name, c := range map[string]struct {
		first, last, message string // the log while the job runs and after its end, and the termination message
		whole                bool
	}{
		"a log that grows":                   {"a\n", "a\nb\n", sumOf("a\nb"), true},
		"a lost carriage return":             {"a\n", "a\nb\n", sumOf("a\r\nb\n"), false},
		"a rotation behind the whole output": {"a\nb\n", "b\n", sumOf("a\nb\n"), true},
		"a rotation between two streams":     {"a\n", "b\nc\n", sumOf("a\nb\nc\n"), false},
		"a rotation before the first stream": {"", "b\n", sumOf("a\nb\n"), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.outcome = func(string) (string, int) { return c.first, -1 }
			time.AfterFunc(time.Minute+time.Millisecond, func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				pod := s.keys("pods/job-")[0]
				s.logs[path.Base(pod)] = c.last
				s.put(pod, "{'status': {'containerStatuses': [{'name': 'tool', 'state': {'terminated': {'message': '%s'}}}]}}", c.message)
			})
			var out strings.Builder
			err := s.tools.Run(t.Context(), []string{"diskvlog", "dump"}, &out)
			require.True(t, strings.HasSuffix(s.ran[0], "job run -- diskvlog dump"), name)
			if !c.whole {
				require.ErrorIs(t, err, errRotated, name)
				return
			}
			require.NoError(t, err, name)
			require.Equal(t, "a\nb\n", out.String(), name)
		})
	}
}

func TestAKilledJobSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.outcome = func(string) (string, int) { return "a\n", 137 }
		require.ErrorContains(t, s.tools.Run(t.Context(), []string{"diskvlog", "dump"}, io.Discard), "the job was killed before its end")
	})
}

// briefDisk takes only a part of the first write.
type briefDisk struct{ writes int }

func (d *briefDisk) Write(p []byte) (int, error) {
	d.writes++
	if d.writes == 1 {
		return len(p) / 2, syscall.ENOSPC
	}
	return len(p), nil
}

func TestAFailedWriteOfTheOutputEndsTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.outcome = func(string) (string, int) { return "a\nb\n", -1 }
		require.ErrorIs(t, s.tools.Run(aWhile(t), []string{"diskvlog", "dump"}, &briefDisk{}), syscall.ENOSPC)
	})
}

func TestJobLeavesTheSumOfBothStreams(t *testing.T) {
	file := filepath.Join(t.TempDir(), "sum")
	var out strings.Builder
	err := RunSummed(t.Context(), []string{"sh", "-c", "echo a; echo b >&2; exit 7"}, &out, file)
	require.Equal(t, cli.ExitError{Status: 7}, err)
	require.Equal(t, "a\nb\n", out.String())
	sum, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, sumOf("a\nb\n"), string(sum))
}

func TestAJobRunsAgainIfItsLogIsLost(t *testing.T) {
	for lost, succeeds := range map[int]bool{2: true, maxRuns: false} {
		synctest.Test(t, func(t *testing.T) {
			s, runs := newSite(t), 0
			s.outcome = func(string) (string, int) {
				runs++
				if runs <= lost {
					return []string{"", `{"pending": "n`}[runs%2], 0
				}
				return `{"pending": "new"}`, 0
			}
			contents, err := s.tools.survey(t.Context(), []volume{{claim: "data-diskv-0"}})
			require.Empty(t, s.keys("jobs/"))
			if !succeeds {
				require.ErrorContains(t, err, "lacks its result")
				require.Equal(t, maxRuns, runs)
				return
			}
			require.NoError(t, err)
			require.Equal(t, "new", contents[0].Pending)
		})
	}
}
