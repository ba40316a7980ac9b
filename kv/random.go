package kv

import (
	"math/rand/v2"

	"diskv/internal/resp"
	"diskv/shard"
)

// RANDOMKEY walks to a random key of a shard with up to randomExact keys. In a
// larger shard it draws the bytes of a key.
const (
	randomExact = 4096
	randomTries = 16 // before it takes the first key that has not expired
)

// randomKey implements RANDOMKEY.
func randomKey(c *call) {
	if c.checking() {
		return
	}
	if it, ok := c.random(); ok {
		c.out = resp.AppendBulk(c.out, it.key())
		return
	}
	c.count() // marks the answer as open if a key expires between log time and now
	c.out = resp.AppendNull(c.out)
}

// random returns one of the keys, if there are any. It skips keys that may have
// expired, because RANDOMKEY may leave out any key.
func (c *call) random() (found item, ok bool) {
	live := func(it item) bool { return it.expiry() == 0 || it.expiry() > c.now }
	chance := c.chance()
	for range randomTries {
		if c.db.keys == 0 || !c.spend(shard.Count*workShard) {
			return item{}, false
		}
		if it := c.db.random(chance); live(it) {
			return it, true
		}
	}
	c.db.shards.ascend(0, nil, func(_ shard.ID, it item) bool {
		found, ok = it, live(it)
		return !ok && c.spend(workVisit)
	})
	return found, ok
}

// random returns one of the keys. There must be at least one. The chance of a
// shard is proportional to its number of keys.
func (db *database) random(chance *rand.Rand) item {
	n := chance.IntN(db.keys)
	for _, d := range &db.shards {
		if d == nil {
			continue
		}
		if n < d.items.Len() {
			return d.random(chance, n)
		}
		n -= d.items.Len()
	}
	panic("kv: fewer keys than are counted")
}

// random returns a key of a shard. In a small shard it is the nth key. In a
// large one, random draws the bytes of a key one by one: every key is possible,
// some more often than others.
func (d *shardData) random(chance *rand.Rand, n int) (found item) {
	if d.items.Len() <= randomExact {
		d.items.Ascend(func(it item) bool {
			found = it
			n--
			return n >= 0
		})
		return found
	}
	first, _ := d.items.Min()
	last, _ := d.items.Max()
	// The keys from first to last share a prefix. Each turn draws the byte
	// after it, until one key is left. The limit on the turns is generous.
	for range 256 {
		shared := commonPrefix(first.key(), last.key())
		if shared == len(last.key()) {
			break // first and last are the same key
		}
		low := -1 // first may be the prefix itself
		if shared < len(first.key()) {
			low = int(first.key()[shared])
		}
		high := int(last.key()[shared])
		drawn := low + chance.IntN(high-low+1)
		if drawn < 0 {
			return first
		}
		prefix := append(first.key()[:shared:shared], byte(drawn))
		first = d.from(prefix) // it exists, because last is not before the prefix
		prefix[shared] = first.key()[shared]
		last = d.lastWith(prefix)
	}
	return first
}

// from returns the first item at or after a key, which must not be after the
// last item.
func (d *shardData) from(key []byte) (found item) {
	d.items.AscendGreaterOrEqual(at(key), func(it item) bool {
		found = it
		return false
	})
	return found
}

// lastWith returns the last item with a prefix. There must be at least one.
func (d *shardData) lastWith(prefix []byte) (found item) {
	behind := append([]byte(nil), prefix...)
	for len(behind) > 0 && behind[len(behind)-1] == 0xff {
		behind = behind[:len(behind)-1]
	}
	if len(behind) == 0 {
		found, _ = d.items.Max()
		return found
	}
	behind[len(behind)-1]++
	d.items.DescendLessOrEqual(at(behind), func(it item) bool {
		found = it
		return string(it.key()) == string(behind) // that key lacks the prefix
	})
	return found
}

func commonPrefix(a, b []byte) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
