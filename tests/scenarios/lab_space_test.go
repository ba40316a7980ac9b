//go:build e2e

package scenarios

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// text returns n random printable characters, which compress badly.
func text(r *rand.Rand, n int) string {
	var b strings.Builder
	for range n {
		b.WriteByte(byte('!' + r.IntN('~'-'!')))
	}
	return b.String()
}

func fileBytes(g *process.Group) (sum int64) {
	for _, m := range g.Members {
		length, _ := process.DiskUse(m.Dir)
		sum += length
	}
	return sum
}

// requireSpace waits until all files of the group fit into most bytes. An idle
// group compacts its logs.
func requireSpace(t *testing.T, g *process.Group, most int) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.LessOrEqual(c, fileBytes(g), int64(most), "bytes of all files of all members")
	}, patience, 20*time.Millisecond)
}

// requireSpaceAfterRestart restarts the group after it has compacted its logs.
// Like the lab, it checks the files once, one second later. Its callers therefore do not
// share the processors with other scenarios.
func requireSpaceAfterRestart(t *testing.T, g *process.Group, most int, read func()) {
	t.Helper()
	requireSpace(t, g, most)
	restartAll(t, g)
	read()
	time.Sleep(time.Second)
	require.LessOrEqual(t, fileBytes(g), int64(most), "bytes of all files of all members")
}

// spare is the space that all members together may use beyond the data.
const spare = 20_000

func TestDiskUseIsSmallAfterManyPuts(t *testing.T) {
	random := newRandom(t)
	g := newGroup(t)
	c := newClerk(t, g.Public)
	value := ""
	for range 200 {
		value = text(random, 1000)
		require.NoError(t, c.put("k", value))
	}
	requireSpace(t, g, spare)
	c.mustHold(t, "k", value)
	for range 3 {
		restartAll(t, g)
		c.mustHold(t, "k", value)
		value = text(random, 1000)
		require.NoError(t, c.put("k", value))
	}
	requireSpaceAfterRestart(t, g, spare, func() { c.mustHold(t, "k", value) })
}

func TestDiskUseAfterAppends(t *testing.T) {
	random := newRandom(t)
	g := newGroup(t)
	c := newClerk(t, g.Public)
	values := make([]string, 4)
	data := 0
	some := func() {
		for i := range 30 {
			p := text(random, 1000)
			k := i % len(values)
			c.mustAppend(t, fmt.Sprint("k", k), p)
			values[k] += p
			data += len(p)
		}
	}
	hold := func() {
		for k, v := range values {
			c.mustHold(t, fmt.Sprint("k", k), v)
		}
	}
	for range 3 {
		some()
	}
	hold()
	some()
	requireSpaceAfterRestart(t, g, 3*data+spare, hold)
}
