package spill

import (
	"slices"

	"diskv/internal/record"
	"diskv/internal/state/cold"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
)

// A peer that replays its log, or applies it a moment later, needs a value that this store has replaced. Without that value the peer
// needs a copy of all data. But the value is usually still on the disk, because the newest snapshot has it.

// Saved implements [cold.Machine].
func (v *Values) Saved() cold.Search {
	snapshots := v.config.Snapshots
	if snapshots == nil {
		return nil
	}
	return func(names []cold.Name) [][]byte { return searchIn(snapshots, names) }
}

func searchIn(snapshots cold.Snapshots, names []cold.Name) [][]byte {
	s := search{snapshots: snapshots, names: names, values: make([][]byte, len(names))}
	for _, slot := range slices.Backward(snapshots.Slots()) {
		s.read(slot)
	}
	return s.values
}

// Rerun implements [cold.Machine]. A member that has lost its disk has forgotten its votes, but may still have the last intact copy of a value.
func (v *Values) Rerun(logOf func(cold.Snapshots) cold.Log) cold.Search {
	own, remains, compute := v.config.Snapshots, v.config.Remains, v.host.Rerun(v.config.Memory)
	if own == nil {
		return nil
	}
	return func(names []cold.Name) [][]byte {
		values := compute(own, logOf(own), names)
		if remains == nil {
			return values
		}
		for _, old := range remains() {
			cold.FillIn(values, names, func(missing []cold.Name) [][]byte { return searchIn(old, missing) })
			cold.FillIn(values, names, func(missing []cold.Name) [][]byte { return compute(old, logOf(old), missing) })
		}
		return values
	}
}

// search looks for some values in snapshots.
type search struct {
	snapshots cold.Snapshots
	names     []cold.Name
	values    [][]byte

	// Of the present snapshot.
	open  map[string][]int // by key: the indexes of the names that it may have, and that are not found
	files map[uint32]cold.FileInfo
}

func (s *search) read(slot uint64) {
	s.open = map[string][]int{}
	s.files = map[uint32]cold.FileInfo{}
	for i, name := range s.names {
		if s.values[i] == nil && name.Slot <= slot {
			s.open[string(name.Key)] = append(s.open[string(name.Key)], i)
		}
	}
	if len(s.open) == 0 {
		return
	}
	picker := image.Picker{Wanted: s.wants, Found: s.take}
	s.snapshots.Records(slot, func(b []byte) bool {
		in := wire.NewReader(b)
		switch kind, count := record.ReadHead(in); kind {
		case image.Files:
			for _, l := range cold.ReadRecord(in, count) {
				s.files[l.Number] = l.FileInfo
			}
		case image.Keys:
			picker.ReadKeys(in, count)
		}
		return in.Err() == nil && len(s.open) > 0
	})
}

func (s *search) wants(key []byte, changed uint64) bool {
	return slices.ContainsFunc(s.open[string(key)], func(i int) bool { return s.names[i].Slot == changed })
}

// take gives the value of an item to the names that it matches. Another database may have the same key.
func (s *search) take(it keyspace.Item) {
	value, key := s.valueOf(it), string(it.Key())
	for _, i := range s.open[key] {
		if s.names[i].Matches(value) {
			s.values[i] = value
		}
	}
	s.open[key] = slices.DeleteFunc(s.open[key], func(i int) bool { return s.values[i] != nil })
	if len(s.open[key]) == 0 {
		delete(s.open, key)
	}
}

// valueOf returns the unchecked value of an item, or nil.
func (s *search) valueOf(it keyspace.Item) []byte {
	if !it.Cold() {
		return it.AppendValue(nil)
	}
	ref := it.Stub().Ref()
	value := make([]byte, ref.Length)
	if file, named := s.files[ref.File]; named && s.snapshots.Peek(file, value, int64(ref.Offset)) {
		return value
	}
	return nil
}
