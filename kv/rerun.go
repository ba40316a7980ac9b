package kv

import (
	"errors"
	"io"
	"iter"
	"slices"

	"diskv/internal/record"
	"diskv/internal/state/cold"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/spill"
	"diskv/shard"
)

// rerun computes values that a peer has lost, at a member that cannot get to them in its own state.
//
// The snapshots of the members differ. One may lack the new version of a key, while the others have its old version and the log, but
// wait at an earlier command for another damaged value. Nobody could go on, and nobody could send a copy. So a worker repeats the log on
// a scratch store, without the keys that are damaged here. That store may be wrong in any way, because a value leaves it only if it
// matches the peer's checksum. It therefore also does without search indexes, and without the keys that do not fit into its memory.
// It then cannot compute a value that depends on another key.
type rerun struct {
	group     shard.GroupID // at slot 0
	snapshots cold.Snapshots
	log       cold.Log
	memory    int64 // bytes for the scratch store

	names   []cold.Name
	values  [][]byte
	wanted  map[string]bool      // the keys of the names
	suspect map[cold.FileID]bool // the files in which an attempt has met damage
}

const (
	// A scratch store gets this share of the data limit, and at least these bytes.
	rerunShare, leastRerunMemory = 8, 16 << 20
	// maxRerunAttempts bounds the time of a rerun. Each further damaged file that the log needs costs an attempt.
	maxRerunAttempts = 8
)

func (h *valuesHost) Rerun(memory int64) cold.Computation {
	blank := rerun{memory: max(memory/rerunShare, leastRerunMemory)}
	if !h.store.Converted() {
		blank.group = h.store.Migration().Group
	}
	return func(files cold.Snapshots, log cold.Log, names []cold.Name) [][]byte {
		r := blank
		r.snapshots = files
		r.log = log
		return r.find(names)
	}
}

// find implements [cold.Search].
func (r *rerun) find(names []cold.Name) [][]byte {
	r.names = names
	r.values = make([][]byte, len(names))
	r.wanted = map[string]bool{}
	r.suspect = map[cold.FileID]bool{}
	for _, n := range names {
		r.wanted[string(n.Key)] = true
	}
	for range maxRerunAttempts {
		damage, isDamage := errors.AsType[*cold.DamageError](r.attempt())
		if !isDamage || r.suspect[damage.File] {
			break
		}
		r.suspect[damage.File] = true
	}
	return r.values
}

// attempt repeats the log after the newest snapshot, up to the last slot that has written a missing value.
func (r *rerun) attempt() error {
	from := slices.Max(append(r.snapshots.Slots(), 0))
	if !r.wantsAfter(from) {
		return nil
	}
	s, err := r.restore(from)
	if err != nil {
		return err
	}
	s.values.LimitMemory(r.memory)
	for step := range r.log(from) {
		if err := playStep(s, step); err != nil {
			return err
		}
		r.collect(s)
		if !r.wantsAfter(step.Slot) {
			break
		}
		if fits := r.shed(s); !fits {
			break
		}
	}
	r.collectRenamed(s)
	return nil
}

// collectRenamed takes the values that are asked for by content. A member does not apply the end of its log before it knows that as chosen.
func (r *rerun) collectRenamed(s *Store) {
	if byName := slices.ContainsFunc(r.names, func(n cold.Name) bool { return n.Slot != cold.AnySlot }); byName {
		return
	}
	cold.FillIn(r.values, r.names, func(missing []cold.Name) [][]byte { return s.values.Renamed()(missing) })
}

// wantsAfter reports whether a later slot has written a value that is still missing.
func (r *rerun) wantsAfter(slot uint64) bool {
	for i, n := range r.names {
		if n.Slot > slot && r.values[i] == nil {
			return true
		}
	}
	return false
}

// restore builds the scratch store from the snapshot of a slot, or from none at slot 0.
func (r *rerun) restore(slot uint64) (*Store, error) {
	s := newStore(r.group)
	if slot != 0 {
		s = New()
	}
	s.values.Attach(cold.Config{Disk: spill.Peeking(r.snapshots)})
	if slot == 0 {
		return s, nil
	}
	pull, stop := iter.Pull(func(yield func([]byte) bool) {
		r.snapshots.Records(slot, func(b []byte) bool { return isOfIndex(b) || yield(b) })
	})
	defer stop()
	next := func() ([]byte, error) {
		if b, ok := pull(); ok {
			return b, nil
		}
		return nil, io.EOF
	}
	values, left := s.values.BeginRestore(), r.memory/2
	values.Omits = func(it keyspace.Item) bool {
		if left <= 0 && !r.wanted[string(it.Key())] {
			return true
		}
		left -= heapOf(it)
		return r.isDamaged(s.values.Files(), it)
	}
	return restoreInto(s, values, record.Source{Next: next}, RestoreBounds{})
}

func isOfIndex(b []byte) bool {
	kind, _ := record.ReadHead(wire.NewReader(b))
	return slices.Contains(indexRecords, kind)
}

var indexRecords = []byte{image.Index, image.Postings, image.IndexOrder, image.IndexDrop, image.IndexPace}

// heapOf returns about the memory of an item in bytes.
func heapOf(it keyspace.Item) int64 {
	value := int64(it.ValueLen()) - it.Spillable().InFiles(keyspace.StubMemory)
	return int64(keyspace.ItemMemory+len(it.Key())) + value
}

// isDamaged reads the value of an item if it lies in a suspect file.
func (r *rerun) isDamaged(files keyspace.Files, it keyspace.Item) bool {
	if !it.Cold() || !r.suspect[files[it.Stub().Ref().File].Info().ID] {
		return false
	}
	f := files.Fetch(it)
	f.Run()
	return f.Err != nil
}

// playStep applies a step, up to a command that needs a damaged value.
func playStep(s *Store, step cold.Step) error {
	var b cold.Batch
	if step.Level != 0 {
		s.RaiseLevel(step.Level)
	}
	if step.Batch != nil {
		b = *step.Batch
		if b.Leap != 0 {
			s.Leap(b.Leap)
		}
		s.SetWallOffset(b.WallOffset)
		s.LimitMemory(b.MemoryLimit)
		s.LimitWorkingMemory(b.WorkingMemory)
	}
	s.Begin(step.Slot, b.Time)
	var reply []byte
	for i := 0; i < len(b.Commands) && s.values.Failure() == nil; i++ {
		reply = s.Apply(reply[:0], b.Commands[i])
	}
	return s.values.Failure()
}

// collect takes the values that the last slot has written.
func (r *rerun) collect(s *Store) {
	for i, n := range r.names {
		if n.Slot != s.Slot() || r.values[i] != nil {
			continue
		}
		if f := s.values.Find(n); f != nil {
			f.Run()
			r.values[i] = f.Value
		}
	}
}

// shed removes other keys than the wanted ones if the store has outgrown its memory: first those with large values, and then all.
func (r *rerun) shed(s *Store) (fits bool) {
	heap := func() int64 { return s.Memory() - s.space.Spillable.InFiles(keyspace.StubMemory) }
	if heap() <= r.memory {
		return true
	}
	r.remove(s, func(it keyspace.Item) bool { return !it.Cold() && it.ValueLen() >= cold.MinValue })
	if heap() > r.memory/4*3 {
		r.remove(s, func(keyspace.Item) bool { return true })
	}
	return heap() <= r.memory/4*3 && s.values.Failure() == nil
}

func (r *rerun) remove(s *Store, doomed func(keyspace.Item) bool) {
	outer := s.values.Begin(spill.Logged)
	defer s.values.Resume(outer)
	for _, viewed := range s.space.View().Used() {
		for id, d := range viewed.Occupied(0, shard.Count-1) {
			d.Read(func(it keyspace.Item) bool {
				if doomed(it) && !r.wanted[string(it.Key())] {
					s.space.Remove(&s.space.DBs[viewed.Number], id, it.Key())
					s.commitRemovals()
				}
				return s.values.Failure() == nil
			})
		}
	}
}
