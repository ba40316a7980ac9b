package keyspace

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard"
)

// A shard grows beyond one node and shrinks again, while images share it. A quarter of its keys have one tag.
func TestTagsFollowEveryEdit(t *testing.T) {
	var keys [][]byte
	for i := 0; len(keys) < 320; i++ {
		if key := fmt.Append(nil, i); len(keys)%4 != 0 || tagOf(key) == 0 {
			keys = append(keys, key)
		}
	}
	check := func(d *ShardData, model map[int]Item) {
		f := Finder{OnlyReads: len(model)%2 == 0}
		for _, key := range keys {
			f.Add(&d, key)
		}
		for k, place := range f.Run(nil) {
			direct, _ := d.Lookup(keys[k])
			prefetched, known := place.Get(keys[k])
			if direct != model[k] || prefetched != model[k] || !known {
				t.Fatalf("wrong item for key %s among %d", keys[k], len(model))
			}
		}
		require.Equal(t, len(model), d.Items.Len())
		require.True(t, len(d.tags) == len(model) || len(d.tags) == 0 && len(model) >= retagAt)
	}
	s, chance := NewSpace(), rand.New(rand.NewPCG(1, 2))
	d, model, most := s.NewShard(), map[int]Item{}, 0
	for round := range 400 {
		image, imaged := d, maps.Clone(model)
		s.Generation++
		d = s.Own(d)
		for range 30 {
			k := chance.IntN(len(keys))
			want := model[k]
			var old Item
			if chance.IntN(10) < []int{9, 8, 0, 5}[round/50%4] {
				model[k] = NewItem(TypeString, keys[k], nil, 0)
				old, _ = d.SetItem(model[k])
			} else {
				delete(model, k)
				old, _ = d.deleteItem(At(keys[k]))
			}
			if old != want {
				t.Fatalf("wrong previous item for key %s", keys[k])
			}
		}
		check(d, model)
		check(image, imaged)
		most = max(most, len(model))
	}
	require.Greater(t, most, maxTagged+1)
}

// BenchmarkLookups works on random keys in prefetched groups. Half of the keys exist.
func BenchmarkLookups(b *testing.B) {
	for _, n := range []int{1_000_000, 3_000_000, 10_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			s := NewSpace()
			var shards ShardArray
			for id := range shards {
				shards[id] = s.NewShard()
			}
			for i := range n {
				key := numberedKey(nil, 2*i)
				shards[shard.Of(key)].SetItem(NewItem(TypeString, key, nil, 0))
			}
			b.Run("get", func(b *testing.B) {
				inGroups(b, &shards, 2*n, true, func(p *Place, key []byte) { p.Get(key) })
			})
			b.Run("delete or insert", func(b *testing.B) {
				inGroups(b, &shards, 2*n, false, func(p *Place, key []byte) {
					if p.Found {
						p.Shard.deleteItem(p.Below)
					} else {
						p.Shard.SetItem(NewItem(TypeString, key, nil, 0))
					}
				})
			})
		})
	}
}

func numberedKey(dst []byte, n int) []byte {
	return strconv.AppendInt(append(dst, "key:"...), 1e9+int64(n), 10)
}

func inGroups(b *testing.B, shards *ShardArray, among int, onlyReads bool, use func(p *Place, key []byte)) {
	b.Helper()
	f, chance := Finder{OnlyReads: onlyReads}, rand.New(rand.NewPCG(1, 2))
	var keys [32][]byte
	var places []Place
	for range b.N / len(keys) {
		for i := range keys {
			keys[i] = numberedKey(keys[i][:0], chance.IntN(among))
			f.Add(&shards[shard.Of(keys[i])], keys[i])
		}
		places = f.Run(places[:0])
		for i := range places {
			use(&places[i], keys[i])
		}
	}
}
