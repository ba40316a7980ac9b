//go:build e2e

package scenarios

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// A full member stays within --max-memory while some clients ask for the largest replies, or repeat a pop that is too large.
// The pages of the program do not count here, because the kernel reclaims them before it kills a process.
func testLargestReplies(t *testing.T) {
	m := process.StartGroup(t, process.Options{Size: 1, Args: []string{"--max-memory", fmt.Sprint(*memoryMiB, "MiB")}}).Members[0]
	element := make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(element)
	do(t, m, "SET", "element", string(element))
	elements := *memoryMiB << 20 * 2 / 33 / len(element) // a value may have a sixteenth
	for range 3 * elements {
		do(t, m, "RPUSH", "list", string(element))
	}
	fillWithSmallKeys(t, dial(t, m))
	repeated := fmt.Sprintf("return string.rep(redis.call('GET', 'element'), %d)", elements)
	listed := fmt.Sprintf("local t = {} for i = 1, %d do t[i] = redis.call('GET', 'element') .. i end return t", elements*4/5)
	const write = "redis.call('LMOVE', 'list', 'list', 'LEFT', 'RIGHT') "
	for _, load := range []struct {
		name, refusal string
		command       []string
	}{
		{"a pop", "working memory", []string{"LPOP", "list", "1000000"}},
		{"a string", "", []string{"EVAL", repeated, "0"}},
		{"a table", "", []string{"EVAL", listed, "0"}},
		{"a string after a write", "", []string{"EVAL", write + repeated, "0"}},
		{"a table after a write", "", []string{"EVAL", write + listed, "0"}},
	} {
		var clients sync.WaitGroup
		for range 3 {
			c := dial(t, m)
			clients.Go(func() {
				for range 3 {
					if _, err := c.Do(load.command...); load.refusal == "" {
						assert.NoError(t, err, load.name)
					} else {
						assert.ErrorContains(t, err, load.refusal, load.name)
					}
				}
			})
		}
		peak := peakAnonymousMiB(t, m, clients.Wait)
		t.Logf("%s: %d MiB", load.name, peak)
		assert.LessOrEqual(t, peak, *memoryMiB, load.name)
	}
}

// fillWithSmallKeys writes until the member refuses. With so many keys, a garbage collection takes longer than a script.
func fillWithSmallKeys(t *testing.T, c *process.Conn) {
	t.Helper()
	const script = "#!lua\nfor i = 1, 1000 do redis.call('SET', ARGV[1] .. ':' .. i, ARGV[2]) end"
	value := make([]byte, 200)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	for i := 0; ; i++ {
		if _, err := c.Do("EVAL", script, "0", fmt.Sprint(i), string(value)); err != nil {
			require.ErrorContains(t, err, "OOM")
			return
		}
	}
}

// peakAnonymousMiB samples the memory of a member that the kernel cannot reclaim, until wait returns.
func peakAnonymousMiB(t *testing.T, m *process.Member, wait func()) (peak int) {
	t.Helper()
	done, field := make(chan struct{}), regexp.MustCompile(`RssAnon:\s*(\d+)`)
	go func() {
		wait()
		close(done)
	}()
	for {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.PID()))
		require.NoError(t, err)
		kib, err := strconv.Atoi(string(field.FindSubmatch(status)[1]))
		require.NoError(t, err)
		peak = max(peak, kib>>10)
		select {
		case <-done:
			return peak
		case <-time.After(2 * time.Millisecond):
		}
	}
}
