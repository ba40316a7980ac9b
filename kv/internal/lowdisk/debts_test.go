package lowdisk

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// disk has a log that no snapshot frees.
type disk struct {
	Debts
	left int64
}

// waste logs a write that frees nothing, unless its source is barred.
func (d *disk) waste(from Debtor, bytes int) (isLogged bool) {
	d.Measure(d.left)
	if d.Bars(from) {
		return false
	}
	d.Charge(from, bytes)
	d.left -= int64(bytes) + framingBytes
	return true
}

// circle lets some sources waste in turn, until all are barred.
func (d *disk) circle(sources ...Debtor) {
	for logs := true; logs && d.left > 0; {
		logs = false
		for _, from := range sources {
			logs = d.waste(from, 2000) || logs
		}
	}
}

func TestDebtsTakeHalfOfTheFreeSpace(t *testing.T) {
	for consumers, want := range map[int]int64{1: 90 << 20, 20: 90 << 20, 1000: 60 << 20} { // those in the table get their share
		d := disk{left: 180 << 20}
		var sources []Debtor
		for i := range consumers {
			sources = append(sources, Debtor{Name: "xreadgroup", Words: uint32(i)})
		}
		d.circle(sources...)
		require.InDelta(t, want, d.left, 2<<20, consumers)
	}
}

func TestNoDebtIsSpentWhileSnapshotsFreeTheLog(t *testing.T) {
	var d disk
	for range 100 {
		d.left = 20 << 20
		for range 4000 {
			require.True(t, d.waste(Debtor{Name: "rpoplpush"}, 2000))
		}
	}
}

func TestTheDebtsOfOthersLeaveWorkersTheirOwn(t *testing.T) {
	d := disk{left: 40 << 20}
	d.circle(Debtor{Name: "rpoplpush", Keys: []Key{2}})
	lock, consumer := Debtor{Name: "extend"}, Debtor{Name: "xreadgroup", Keys: []Key{1}}
	for range 5000 {
		require.True(t, d.waste(lock, 200))
	}
	for job := range 20_000 {
		d.waste(Debtor{Name: "slide", Words: uint32(job % 100)}, 10)
		require.True(t, d.waste(consumer, 200))
		d.repay(consumer.Keys, 100)
	}
}

func TestProbesBecomeRare(t *testing.T) {
	d, from := disk{left: 4 << 20}, Debtor{Name: "rpoplpush"}
	d.circle(from)
	probes := 0
	for now := time.Duration(0); now < 24*time.Hour; now += time.Second / 2 {
		if d.TakeProbe(from, now) {
			probes++
		}
	}
	require.InDelta(t, 150, probes, 10)
}
