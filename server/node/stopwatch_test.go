package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
)

func TestStopwatchSeparatesDiskQuorumAndWork(t *testing.T) {
	type round struct {
		begin, end time.Duration
		durable    paxos.Slot
	}
	for name, c := range map[string]struct {
		rounds       []round // after the round from 100 to 101, which proposes slot 7
		pending      []pendingSync
		disk, quorum time.Duration
	}{
		"slow disk":                    {rounds: []round{{151, 152, 7}}, disk: 50},
		"slow sync of an earlier slot": {rounds: []round{{151, 152, 6}, {154, 155, 7}}, disk: 52},
		"slow quorum, busy disk":       {rounds: []round{{103, 103, 7}, {150, 150, 8}, {153, 154, 0}}, disk: 2, quorum: 50},
		"busy loop":                    {rounds: []round{{102, 190, 0}, {190, 191, 7}}, disk: 1},
		"forgotten sync":               {rounds: []round{{103, 103, 7}, {151, 152, 7 + keptSyncs}}, quorum: 50},
		"timeout in a sync":            {rounds: []round{{151, 152, 0}}, pending: []pendingSync{{begun: 100, slots: slotRange{7, 7}}}, disk: 50},
	} {
		n := &Node{syncs: c.pending}
		w := &n.stopwatch
		w.beginWork(100)
		got := n.BeginTiming()
		w.endWork(101)
		for _, r := range c.rounds {
			w.beginWork(r.begin)
			w.noteDurable(slotsOf([]replica.Record{{Slot: r.durable}, {Kind: replica.RecordState}}))
			w.endWork(r.end)
		}
		n.EndTiming(&got, 7)
		require.Equal(t, Timing{Begun: 100, Ended: c.rounds[len(c.rounds)-1].end, Disk: c.disk, Quorum: c.quorum, waited: 100}, got, name)
	}
}

// BenchmarkStopwatch measures the whole cost for a round with a single write.
func BenchmarkStopwatch(b *testing.B) {
	n, records := &Node{started: time.Now()}, make([]replica.Record, 1)
	for b.Loop() {
		records[0].Slot++
		n.stopwatch.beginWork(n.stopwatch.now)
		t := n.BeginTiming()
		n.stopwatch.noteDurable(slotsOf(records))
		n.stopwatch.endWork(n.Uptime())
		n.EndTiming(&t, records[0].Slot)
	}
}
