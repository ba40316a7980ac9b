package bench

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// 64 clients write to a group with --archive and to one without, in turn.
func BenchmarkArchive(b *testing.B) {
	keys := keysIn(allShards, "key:", scaled(100_000))
	plain := process.StartGroup(b, process.Options{})
	archived := process.StartGroup(b, process.Options{Args: []string{"--archive", b.TempDir()}})
	measure(b, func(int) figures {
		var lag uint64
		rate := func(g *process.Group) float64 {
			w := startWriters(b, g, 64, keys, 100)
			defer w.stop()
			time.Sleep(2 * time.Second) // the other group finishes its work
			rate, _ := w.rateDuring(func() {
				for i := range 60 {
					time.Sleep(100 * time.Millisecond)
					ms, _ := g.Members[i%3].Number("archive_lag_ms")
					lag = max(lag, ms)
				}
			})
			return rate
		}
		without, with := rate(plain), rate(archived)
		return figures{"writes/s-without": without, "ratio-with": with / without, "ms-longest-lag": float64(lag)}
	})
}

// diskvctl backup copies a million keys on the same machine, while 64 clients write.
func BenchmarkBackup(b *testing.B) {
	ctl := filepath.Join(b.TempDir(), "diskvctl")
	require.NoError(b, exec.Command("go", "build", "-o", ctl, "diskv/cmd/diskvctl").Run())
	g := process.StartGroup(b, process.Options{})
	keys := keysIn(allShards, "key:", scaled(1_000_000))
	fill(b, g, keys, 100)
	w := startWriters(b, g, 64, keys, 100)
	// Like a backup, the time without one must include garbage collections.
	alone := func() float64 {
		rate, _ := w.rateDuring(func() { time.Sleep(15 * time.Second) })
		return rate
	}
	before := alone()
	measure(b, func(int) figures {
		during, seconds := w.rateDuring(func() {
			out, err := exec.Command(ctl, "backup", "--addr", g.Public[0], "--to", b.TempDir()).CombinedOutput()
			require.NoError(b, err, "%s", out)
		})
		after := alone()
		without := (before + after) / 2
		before = after
		return figures{"writes/s-without": without, "ratio-during": during / without, "s-backup": seconds}
	})
}
