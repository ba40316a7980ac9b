package spill

import (
	"bytes"
	"slices"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// RENAME, COPY, MOVE or EXPIRE give a value a new [cold.Name], and leave its bytes alone. A member that was down meanwhile has these bytes
// under the old name, and the log between the two may be gone. Only the length and the checksum still connect them.
//
// A wrong value is worse than none, and each other value of that length has the same checksum with a chance of 2^-32. So a
// value under another key counts only if it has few such rivals, and if all values with that checksum are equal.

// maxRivals keeps the chance of a wrong copy below 4 in a million, for a value that no member has.
const maxRivals = 1 << 14

// Renamed implements [cold.Machine].
func (v *Values) Renamed() cold.Search {
	shards, files, loan := v.host.Shards(), v.files.table, v.Lend()
	return func(names []cold.Name) [][]byte {
		defer loan.End()
		lengths := map[int]*sameLength{}
		for _, n := range names {
			if lengths[int(n.Length)] == nil {
				lengths[int(n.Length)] = &sameLength{bySum: map[uint32][]candidate{}}
			}
			lengths[int(n.Length)].bySum[n.Sum] = nil
		}
		add := func(c candidate) {
			if same := lengths[c.ValueLen()]; same != nil {
				same.add(c)
			}
		}
		for h := range shards {
			h.Data.Read(func(it keyspace.Item) bool {
				if !it.IsSealed() {
					add(candidate{Item: it})
					return true
				}
				for _, block := range it.Blocks() {
					add(candidate{Item: block, isBlock: true})
				}
				return true
			})
		}
		values := make([][]byte, len(names))
		for i, n := range names {
			values[i] = lengths[int(n.Length)].valueFor(n, files)
		}
		return values
	}
}

// sameLength describes the values of one length.
type sameLength struct {
	count int
	bySum map[uint32][]candidate // has only the wanted checksums
}

// candidate is a value that may be a wanted one. The key of a block proves nothing, because its rivals have it too.
type candidate struct {
	keyspace.Item
	isBlock bool
}

func (s *sameLength) add(c candidate) {
	s.count++
	sum := sumOf(c.Item)
	if items, wanted := s.bySum[sum]; wanted {
		s.bySum[sum] = append(items, c)
	}
}

// valueFor returns the value that surely belongs to a name, or nil.
func (s *sameLength) valueFor(n cold.Name, files keyspace.Files) []byte {
	items := s.bySum[n.Sum]
	if i := slices.IndexFunc(items, func(c candidate) bool { return !c.isBlock && bytes.Equal(c.Key(), n.Key) }); i >= 0 {
		return intactValue(items[i].Item, files)
	}
	if len(items) == 0 || s.count > maxRivals {
		return nil
	}
	value := intactValue(items[0].Item, files)
	if slices.ContainsFunc(items[1:], func(c candidate) bool { return !bytes.Equal(intactValue(c.Item, files), value) }) {
		return nil
	}
	return value
}

func sumOf(it keyspace.Item) uint32 {
	if it.Cold() {
		return it.Stub().Ref().Sum
	}
	return cold.Sum(it.AppendValue(nil))
}

// intactValue returns the value of an item, or nil if it is damaged.
func intactValue(it keyspace.Item, files keyspace.Files) []byte {
	if !it.Cold() {
		return it.AppendValue(nil)
	}
	f := files.Fetch(it)
	f.Run()
	return f.Value
}
