package monitor

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// slowDisk simulates a log with syncs of chosen durations on its own clock.
type slowDisk struct {
	now    time.Time
	m      Metrics
	w      slowSyncs
	logged bytes.Buffer
}

func newSlowDisk(limit time.Duration) *slowDisk {
	d := &slowDisk{now: time.Unix(1_000_000, 0)}
	d.m.slowSync = limit
	d.w = slowSyncs{limit: limit, dir: "/data/wal", logger: slog.New(slog.NewTextHandler(&d.logged, nil))}
	d.look()
	return d
}

func (d *slowDisk) look() { d.w.look(d.now, d.m.syncTime.read(), d.m.slowSyncs.Load()) }

// run simulates some seconds, with a number of fast and slow syncs in each.
func (d *slowDisk) run(seconds, syncs, slow int) {
	for range seconds {
		for range syncs {
			d.m.ObserveSync(2*time.Millisecond, 1, 100)
		}
		for range slow {
			d.m.ObserveSync(300*time.Millisecond, 1, 100)
		}
		d.now = d.now.Add(time.Second)
		d.look()
	}
}

func (d *slowDisk) warnings() int { return strings.Count(d.logged.String(), "level=WARN") }

func TestSlowSyncsAreWarnedOfOnceAMinute(t *testing.T) {
	d := newSlowDisk(100 * time.Millisecond)
	d.run(60, 200, 1)
	require.Zero(t, d.warnings(), "one in two hundred is slow")
	require.False(t, d.w.are.Load())
	d.run(30, 50, 1)
	require.Equal(t, 1, d.warnings())
	require.True(t, d.w.are.Load())
	require.Regexp(t, `msg="fsyncs of the log are slow, and every write waits for them: check for other load on this disk, or move the directory to a faster one"`+
		` p99=\d+\.?\d*ms limit=100ms slow=30 syncs=1530 over=30s dir=/data/wal\n$`, d.logged.String())
	d.run(59, 50, 1)
	require.Equal(t, 1, d.warnings(), "less than a minute has passed")
	d.run(180, 50, 1)
	require.LessOrEqual(t, d.warnings(), 5)
	require.GreaterOrEqual(t, d.warnings(), 4)
	d.run(60, 50, 0)
	require.False(t, d.w.are.Load(), "it is over")
	said := d.warnings()
	d.run(120, 50, 0)
	require.Equal(t, said, d.warnings())
}

func TestSlowSyncsWithoutWarning(t *testing.T) {
	d := newSlowDisk(100 * time.Millisecond)
	d.run(29, 0, 0)
	d.run(1, 0, 1)
	d.run(60, 0, 0)
	require.Zero(t, d.warnings(), "a single one in half a minute")
	d.run(60, 0, 1)
	require.Equal(t, 1, d.warnings(), "all of a few")

	off := newSlowDisk(0)
	off.run(120, 0, 10)
	require.Zero(t, off.warnings(), "--slow-sync 0")
	require.Zero(t, off.m.slowSyncs.Load())
}
