package kv

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/session"
	"diskv/kv/internal/spill"
)

// ErrRecord means that a record of an image is invalid. [Restore] wraps it in
// its errors. The image was damaged, and the caller needs another one.
var ErrRecord = errors.New("invalid image record")

// Restore creates a store from the records of an [Image]. next returns one
// record after the other, and io.EOF after the last. Restore does not use a
// record after the next call.
func Restore(next func() ([]byte, error)) (*Store, error) {
	return RestoreOn(cold.Config{}, next)
}

// RestoreOn is [Restore] for a store with a disk. It opens the value files that a member's snapshot names. If the
// image has whole values and the setting values-on-disk, it spills them as it goes.
func RestoreOn(c cold.Config, next func() ([]byte, error)) (*Store, error) {
	return RestoreFrom(c, record.Source{Next: next}, RestoreBounds{})
}

// RestoreBounds make a restore fail before it takes what another store needs. The zero value has no bound.
type RestoreBounds struct {
	// Memory bounds [Store.Memory], unless it is 0. It also rules out search indexes, whose size is known only at the end.
	Memory int64
	// NoFiles rules out new value files.
	NoFiles bool
}

var errRestoreLimit = errors.New("the state may outgrow the memory for it")

func (b RestoreBounds) exceededBy(s *Store) bool {
	return b.Memory > 0 && (s.Memory() > b.Memory || s.indexes.Memory() > 0)
}

// RestoreFrom is [RestoreOn] within bounds, and with the goroutines of a source. These change neither the result nor the error.
func RestoreFrom(c cold.Config, source record.Source, bounds RestoreBounds) (*Store, error) {
	s := New()
	s.values.Attach(c)
	return restoreInto(s, s.values.BeginRestore(), source, bounds)
}

// restoreInto fills a new store, whose values have begun their restore.
func restoreInto(s *Store, values *spill.Restore, source record.Source, bounds RestoreBounds) (*Store, error) {
	values.NoFiles = bounds.NoFiles
	r := newRestorer(s, values)
	r.ahead = image.NewAhead(source, r.records)
	checkPostings := s.indexes.CheckPostings
	next := func() ([]byte, error) {
		if bounds.exceededBy(s) {
			return nil, errRestoreLimit
		}
		if r.records.HasItems() {
			r.ahead.Beside(checkPostings)
		}
		return r.ahead.Next()
	}
	err := record.Each(next, ErrRecord, r.record)
	r.ahead.Close()
	if err == nil {
		values.Flush()
	}
	err = cmp.Or(values.Err(), err) // a fault of the disk is no damage of the image
	if err == nil {
		_, err = r.finish()
	}
	err = cmp.Or(s.values.Failure(), err) // an index may have read values
	if err != nil {
		values.Abort()
		return nil, fmt.Errorf("restore: %w", err)
	}
	return s, nil
}

// restorer builds a store from records. It hands each one to the part of the state that owns it.
type restorer struct {
	store    *Store
	records  *image.Reader
	ahead    *image.Ahead // nil in a staged copy
	kind     byte         // of the present record
	sessions session.Reader
	values   *spill.Restore
	staged   *restorer // of the staged copy; nil before its first record
	nested   bool      // this one reads a staged copy
}

func newRestorer(s *Store, values *spill.Restore) *restorer {
	r := &restorer{store: s, records: image.NewReader(&s.space), values: values}
	r.records.Values = values
	return r
}

// ofCopy returns the restorer of the staged copy, which it creates at the first call.
func (r *restorer) ofCopy() *restorer {
	if r.staged == nil {
		s := New()
		s.useValues(r.store.values)
		r.staged = newRestorer(s, r.values)
		r.staged.nested = true
	}
	return r.staged
}

func (r *restorer) record(b []byte) error {
	in := wire.NewReader(b)
	kind, count := r.records.Begin(in)
	if in.Err() != nil {
		return in.Err()
	}
	r.kind = kind
	if kind != image.Sessions {
		r.sessions.EndRun()
	}
	switch s := r.store; kind {
	case image.State:
		r.records.ReadHeader(in, count)
		s.logTime, s.level = r.records.LogTime, r.records.Level
		s.sessions.SetOffset(r.records.SessionOffset)
		if s.has(release.Tombstones) && !r.nested { // nobody watches a staged copy
			s.space.Tombstones.Keep()
		}
	case image.Files:
		list := cold.ReadRecord(in, count)
		expect(in, !r.nested && s.has(release.ValuesOnDisk))
		if in.Err() == nil {
			r.values.Open(list)
		}
	case image.Database:
		r.records.ReadDatabase(in)
	case image.Keys:
		r.keys(in, count)
	case image.Removals:
		r.records.ReadRemovals(in, count)
	case image.Sessions:
		r.sessions.ReadRecord(in, count, s.level, r.addSession)
	case image.Origin:
		if !s.has(release.OriginHeads) {
			in.Fail(image.ErrKind)
		}
		s.origins.Read(in, s.space.Slot)
	case image.Group, image.Incoming, image.Leaving, image.Outgoing:
		s.shards.ReadRecord(in, kind, count, r.records)
	case image.End:
		r.records.ReadEnd(in, r.sessions.Count)
	default:
		if i := slices.IndexFunc(parts, func(p part) bool { return slices.Contains(p.kinds, kind) }); i >= 0 && s.has(parts[i].since) {
			parts[i].read(r, in, count)
		} else {
			in.Fail(image.ErrKind)
		}
	}
	return cmp.Or(r.values.Err(), in.Close())
}

func (r *restorer) keys(in *wire.Reader, count uint32) {
	if r.ahead != nil && r.ahead.Keys() != nil {
		r.records.AddKeys(in, r.ahead.Keys(), r.store.shards.Place)
	} else {
		r.records.ReadKeys(in, count, r.store.shards.Place)
	}
}

func (r *restorer) addSession(e session.Session) {
	if s := r.store; r.records.Section() == image.InOutgoing {
		s.shards.RestoreSession(e)
	} else {
		s.space.Account(s.sessions.Restore(e))
	}
}

// finish returns the store, if the image was complete.
func (r *restorer) finish() (*Store, error) {
	s := r.store
	if r.records.Section() != image.AtEnd {
		return nil, fmt.Errorf("%w: the end record is missing", ErrRecord)
	}
	if err := errors.Join(s.shards.FinishRestore(), r.finishLink()); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRecord, err)
	}
	if s.Sharded() && (len(s.indexes.Present()) > 0 || s.indexes.Dropping()) {
		return nil, fmt.Errorf("%w: a sharded group has an index", ErrRecord)
	}
	r.values.LoadIndexes(func() { s.indexes.Load(&s.space) })
	s.sharePrograms()
	s.space.ResetDue(s.sessions.NextEnd())
	return s, nil
}
