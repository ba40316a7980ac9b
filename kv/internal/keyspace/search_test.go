package keyspace

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSearchesAgreeWithTheLibrary(t *testing.T) {
	s := NewSpace()
	key := func(i int) []byte { return fmt.Appendf(make([]byte, i%97/96*300), "%d", i) } // some are boxed
	shards := []*ShardData{nil}
	for _, n := range []int{0, 1, 2, 255, 256, 40_000} { // up to three levels
		d := s.NewShard()
		for i := range n {
			d.SetItem(NewItem(TypeString, key(2*i), []byte("value"), 0))
		}
		shards = append(shards, d)
	}
	emptied := s.NewShard()
	emptied.Items.ReplaceOrInsert(NewItem(TypeString, nil, nil, 0))
	emptied.Items.Delete(At(nil))
	shards = append(shards, emptied)

	var f Finder
	for i := 0; i < 81_000; i += 1 + i/600*2 {
		for k, d := range shards {
			if d != nil {
				d.ascending = i%3 == 0
			}
			f.Add(&shards[k], key(i))
		}
		places := f.Run(make([]Place, 1))[1:]
		require.Zero(t, f.Len())
		for k, d := range shards {
			for _, asked := range []int{i, i + 1, 10 * i} {
				var want Item
				if d != nil {
					d.ascending = i%5 == 0
					want, _ = d.Items.Get(At(key(asked)))
					it, found := d.Lookup(key(asked))
					require.True(t, it == want && found == (want != Item{}), "key %d of shard %d", asked, k)
				}
				it, known := places[k].Get(key(asked))
				require.True(t, known && it == want || !known && asked != i, "key %d at the place of %d in shard %d", asked, i, k)
			}
		}
	}
}
