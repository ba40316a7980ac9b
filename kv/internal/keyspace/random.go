package keyspace

import (
	"iter"
	"math/rand/v2"
)

// randomExact is the number of keys up to which each key of a shard has the same chance.
const randomExact = 4096

// Effort describes the work of [Database.Random] within a shard. It depends on the keys, but not on the shape of their tree.
type Effort struct {
	Passed      int // keys before the drawn rank, up to the size of a small shard
	Searches    int // in the tree of a large shard; 0 in a small one
	PrefixBytes int // that it has compared and copied for them
}

// Random returns one of the keys. There must be at least one. The chance of a
// shard is proportional to its number of keys.
func (db *Database) Random(chance *rand.Rand) (Item, Effort) {
	d, n := db.nth(chance.IntN(db.Keys))
	effort := Effort{Passed: min(n, randomExact)}
	it := d.random(chance, n, &effort)
	return it, effort
}

// random returns a key of a shard. In a small shard it is the nth key. In a
// large one, random draws the bytes of a key one by one: every key is possible,
// some more often than others.
func (d *ShardData) random(chance *rand.Rand, n int, effort *Effort) (found Item) {
	if d.Items.Len() <= randomExact {
		d.Items.Ascend(func(it Item) bool {
			found = it
			n--
			return n >= 0
		})
		return found
	}
	first, _ := d.Items.Min()
	last, _ := d.Items.Max()
	// The keys from first to last share a prefix. Each turn draws the byte
	// after it, until one key is left. The limit on the turns is generous.
	shared := 0
	for range 256 {
		shared += commonPrefix(first.Key()[shared:], last.Key()[shared:])
		effort.Searches += 2 // for first and last
		effort.PrefixBytes += shared
		if shared == len(last.Key()) {
			break // first and last are the same key
		}
		low := -1 // first may be the prefix itself
		if shared < len(first.Key()) {
			low = int(first.Key()[shared])
		}
		high := int(last.Key()[shared])
		drawn := low + chance.IntN(high-low+1)
		if drawn < 0 {
			return first
		}
		prefix := append(first.Key()[:shared:shared], byte(drawn))
		first = d.from(prefix) // it exists, because last is not before the prefix
		prefix[shared] = first.Key()[shared]
		last = d.lastWith(prefix)
	}
	return first
}

// from returns the first item at or after a key, which must not be after the
// last item.
func (d *ShardData) from(key []byte) (found Item) {
	d.Items.AscendGreaterOrEqual(At(key), func(it Item) bool {
		found = it
		return false
	})
	return found
}

// lastWith returns the last item with a prefix. There must be at least one.
func (d *ShardData) lastWith(prefix []byte) (found Item) {
	behind := append([]byte(nil), prefix...)
	for len(behind) > 0 && behind[len(behind)-1] == 0xff {
		behind = behind[:len(behind)-1]
	}
	if len(behind) == 0 {
		found, _ = d.Items.Max()
		return found
	}
	behind[len(behind)-1]++
	d.Items.DescendLessOrEqual(At(behind), func(it Item) bool {
		found = it
		return string(it.Key()) == string(behind) // that key lacks the prefix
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

// From yields the keys of a shard from a bookmark on, or all with nil. byExpiry selects those with an
// expiry, in its order.
func (d *ShardData) From(bookmark *Item, byExpiry bool) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		byDeadline := func(due Deadline) bool { return yield(due.Item) }
		switch {
		case byExpiry && bookmark == nil:
			d.Deadlines.Ascend(byDeadline)
		case byExpiry:
			d.Deadlines.AscendGreaterOrEqual(bookmark.Deadline(), byDeadline)
		case bookmark == nil:
			d.Items.Ascend(yield)
		default:
			d.Items.AscendGreaterOrEqual(*bookmark, yield)
		}
	}
}

// Bookmark returns the place of an item for [ShardData.From]. It outlasts the item.
func (it Item) Bookmark() *Item { return new(NewItem(TypeString, it.Key(), nil, it.Expiry())) }
