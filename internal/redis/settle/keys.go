package settle

import (
	"hash/crc32"
	"slices"

	"diskv/internal/redis/resp"
)

// Footprint is a command that can list the keys which it may read or change.
type Footprint interface {
	// Footprint calls visit for these keys, in any database. It returns false if the command may touch others too.
	Footprint(visit func(key []byte)) (named bool)
}

// Sum stands for a key. Two keys with the same sum count as one, which is safe.
type Sum uint32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// SumOf returns the sum of a key.
func SumOf(key []byte) Sum { return Sum(crc32.Checksum(key, castagnoli)) }

// maxUnread is the number of keys beyond which [Unread] stands for all keys.
const maxUnread = 1024

// Unread has the keys that a pipeline has failed to read. The zero value is empty.
type Unread struct {
	sums []Sum // ascending
	all  bool
}

// IsEmpty reports whether no read has failed.
func (u *Unread) IsEmpty() bool { return !u.all && len(u.sums) == 0 }

// Add adds the keys of a failed read.
func (u *Unread) Add(read Footprint) {
	named := read.Footprint(u.addKey)
	u.all = u.all || !named
}

func (u *Unread) addKey(key []byte) {
	sum := SumOf(key)
	place, found := slices.BinarySearch(u.sums, sum)
	switch {
	case found:
	case len(u.sums) == maxUnread:
		u.all = true
	default:
		u.sums = slices.Insert(u.sums, place, sum)
	}
}

// MayChange reports whether a write may change one of the keys.
func (u *Unread) MayChange(write Footprint) bool {
	if u.IsEmpty() {
		return false
	}
	overlaps := false
	named := write.Footprint(func(key []byte) {
		_, found := slices.BinarySearch(u.sums, SumOf(key))
		overlaps = overlaps || found || u.all
	})
	return overlaps || !named
}

// DeclaredKeys is a call of a script, as the [Footprint] of a failed read. If that stood for all keys, one script that is retried
// would stop each write of a shared connection.
type DeclaredKeys [][]byte

// Footprint implements [Footprint].
func (call DeclaredKeys) Footprint(visit func(key []byte)) (named bool) {
	const firstKey = 3 // behind the command, the script and the number of keys
	if len(call) <= firstKey {
		return true
	}
	n, _ := resp.ParseInt(call[firstKey-1])
	for _, key := range call[firstKey:][:min(max(n, 0), int64(len(call)-firstKey))] {
		visit(key)
	}
	return true
}
