package keyspace

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/work"
)

func TestTheJournalFindsRecordsThatWaitForTheIndex(t *testing.T) {
	s, db := &Space{Budget: new(work.Budget)}, new(Database)
	key := func(i int) []byte { return fmt.Append(nil, i) }
	for _, period := range []int{1, maxUnindexed + 1, maxIndexLag + 100} {
		for i := range 2*period + maxUnindexed {
			c := s.addRecord(recordBytes)
			c.DB, c.Before = db, NewItemOf(TypeString, key(i), 0, 0)
			require.LessOrEqual(t, s.Journal.Len()-s.Journal.indexed, maxIndexLag)
			if (i+1)%period == 0 {
				require.Same(t, s.Journal.At(i), s.Journal.find(db, key(i)))
				require.Same(t, s.Journal.At(i/2), s.Journal.find(db, key(i/2)))
				require.Nil(t, s.Journal.find(db, key(i+1)))
			}
		}
		s.ForgetChanges()
	}
}
