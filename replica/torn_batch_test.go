package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// A power cut may leave only the first records of a batch. Their commit index
// must be valid for the log that ends with them. Therefore only the last record
// carries a new one.
func TestCommitIndexOfATornBatch(t *testing.T) {
	g := formed(t, 3, Options{IdleTime: time.Hour})
	m := g.followers()[0]
	g.isolate(m)
	for i := range 10 {
		g.set(fmt.Sprintf("set a %d", i))
	}
	// The member gets all missing entries in one message, which also says that
	// all of them are chosen.
	m.slow = true
	g.heal()
	batch := func() *pendingBatch {
		for i := range m.pending {
			if len(m.pending[i].records) >= 10 {
				return &m.pending[i]
			}
		}
		return nil
	}
	for i := 0; batch() == nil; i++ {
		require.Less(t, i, 200, "no batch of many entries comes")
		g.run(10 * time.Millisecond)
		if batch() == nil {
			m.sync()
		}
	}
	for m.pending[0].sync != batch().sync {
		m.sync()
	}
	var records []Record
	for _, rec := range batch().records {
		records = append(records, rec.Joined())
	}
	for n := range len(records) + 1 {
		log := append(append([]Record(nil), m.log...), records[:n]...)
		r, err := m.replayed(log)
		require.NoError(t, err, "%d records of %d", n, len(records))
		require.LessOrEqual(t, r.core.Commit(), r.core.Last())
		if n == len(records) {
			require.Equal(t, paxos.Slot(11), r.core.Applied(), "the level and ten writes")
		}
	}
}
