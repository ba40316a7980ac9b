package compat

import (
	"flag"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

var weekendTimes = flag.Int("compat.weekend", 1, "the size of the queue in the test of a weekend, in multiples of --max-memory")

// The workers stop, and the producers go on until their queue exceeds the memory. The leader then dies before the workers return.
func TestAQueueOutgrowsTheMemoryOverAWeekend(t *testing.T) {
	const maxMemory, attachment = 128 << 20, 30_000
	jobs := *weekendTimes*maxMemory/attachment + 1
	for library, queue := range map[string]struct{ producer, worker []string }{
		"sidekiq": {[]string{"ruby", "ruby/weekend.rb"}, []string{"sidekiq", "-c", "1", "-r", "./ruby/weekend.rb"}},
		"celery":  {[]string{python, "python/weekend.py"}, []string{python, "python/weekend.py"}},
	} {
		t.Run(library, func(t *testing.T) {
			g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady, "--max-memory=" + strconv.Itoa(maxMemory)}})
			require.NoError(t, g.Configure(patiently(t), "values-on-disk", "yes"))
			require.NoError(t, g.Configure(patiently(t), "list-spill-bytes", "8mb"))
			leader, err := g.Leader(patiently(t))
			require.NoError(t, err)
			survivor := g.Members[(leader.Index+1)%len(g.Members)]
			_, err = runScript(t.Context(), queue.producer[0], queue.producer[1], leader.Addr, strconv.Itoa(jobs), strconv.Itoa(attachment))
			require.NoError(t, err)
			used, err := leader.Number("used_memory")
			require.NoError(t, err)
			require.Greater(t, used, uint64(*weekendTimes*maxMemory))

			process.Kill(leader)
			_, err = g.Leader(patiently(t))
			require.NoError(t, err)
			file := filepath.Join(t.TempDir(), "done")
			drainer(queue.worker[0], queue.worker[1:]...)(t, survivor.Addr, file)
			var done []string
			for len(done) < jobs {
				before := len(done)
				require.Eventually(t, func() bool {
					text, _ := os.ReadFile(file)
					done = strings.Fields(string(text))
					return len(done) > before
				}, patience, 200*time.Millisecond)
			}
			require.Equal(t, keysOf("", jobs), done)
			require.Zero(t, plainClient(t, survivor.Addr).Exists(t.Context(), "queue:default", "celery").Val())
		})
	}
}
