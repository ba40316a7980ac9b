package kv

import (
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/origin"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/program"
	"diskv/kv/internal/scripting"
	"diskv/kv/internal/search"
	"diskv/kv/internal/setup"
	"diskv/kv/internal/shortage"
)

// state has the parts of the replicated state that an assignment copies. None of them changes memory in
// place that a copy can read.
type state struct {
	level      release.Level
	logTime    int64 // ns
	wallOffset int64 // ms: wall time minus log time, of the last batch; an image needs it only for dates in an RDB

	options   groupopt.Stored
	setup     setup.Group
	stall     stall
	penalties program.Penalties // of logged scripts
	scripts   scripting.State
	drain     shortage.DrainReserve
	programs  *program.Set
	origins   origin.Table
}

// part connects a part of the state with images. The part itself has its size, its records and their
// restore. So a new one needs a field in [state], a row in [parts], and a kind of records in package image.
type part struct {
	kinds []byte             // of its records
	since release.Level      // that has introduced them
	bytes func(*Store) int64 // nil: too small to count
	write func(*Image, *image.Writer)
	read  func(r *restorer, in *wire.Reader, count uint32)
}

// parts has the parts whose records precede the keys, in the order of an image.
var parts []part

// The staged copy is an image within an image, so an initializer would refer to itself.
func init() {
	parts = []part{{
		kinds: []byte{image.Options}, since: release.GroupOptions,
		write: func(m *Image, w *image.Writer) { w.Buf, w.Count = m.options.AppendRecord(w.Buf), 0; w.Flush() },
		read: func(r *restorer, in *wire.Reader, count uint32) {
			expect(in, r.store.options.Has() == 0)
			r.store.options.ReadRecord(in, count)
		},
	}, {
		kinds: []byte{image.Users},
		bytes: func(s *Store) int64 { return s.setup.Users.Bytes() },
		write: func(m *Image, w *image.Writer) { m.setup.WriteUsers(w) },
		read:  func(r *restorer, in *wire.Reader, count uint32) { r.store.setup.ReadUsers(in, count) },
	}, {
		kinds: []byte{image.Settings},
		write: func(m *Image, w *image.Writer) { m.setup.WriteSettings(w) },
		read: func(r *restorer, in *wire.Reader, count uint32) {
			expect(in, r.store.programs.Bytes() == 0)
			r.store.setup.ReadSettings(in, count, r.records.Level)
		},
	}, {
		kinds: []byte{image.Penalties}, since: release.ScriptPenalties,
		write: func(m *Image, w *image.Writer) { m.penalties.Write(w, m.stall.slot) },
		read: func(r *restorer, in *wire.Reader, count uint32) {
			expect(in, r.store.stall.slot == 0 && r.store.penalties.Empty())
			r.store.stall.slot = r.store.penalties.ReadRecord(in, count, r.records.Header)
		},
	}, {
		kinds: []byte{image.Scripting}, since: release.ScriptState,
		bytes: func(s *Store) int64 { return s.scripts.Bytes() },
		write: func(m *Image, w *image.Writer) { m.scripts.Write(w) },
		read:  func(r *restorer, in *wire.Reader, count uint32) { r.store.scripts.Read(in, count) },
	}, {
		kinds: []byte{image.DrainReserve}, since: release.DrainingWorkers,
		write: func(m *Image, w *image.Writer) { m.drain.Write(w) },
		read:  func(r *restorer, in *wire.Reader, count uint32) { r.store.drain.Read(in, count) },
	}, {
		kinds: []byte{image.Source, image.Switchover, image.Staged}, since: release.ReplicaOf,
		bytes: func(s *Store) int64 { return s.replicaOf.Bytes() },
		write: (*Image).writeLink,
		read:  (*restorer).readLink,
	}, {
		kinds: []byte{image.Programs, image.Ledger, image.Changes},
		bytes: func(s *Store) int64 { return s.programs.Bytes() },
		write: func(m *Image, w *image.Writer) { m.programs.Write(w) },
		read: func(r *restorer, in *wire.Reader, count uint32) {
			r.store.programs.ReadRecord(in, r.kind, count, &r.store.scripting.Engine, r.records.Level)
		},
	}, {
		kinds: []byte{image.Feed}, since: release.ReplicaFeed,
		write: func(m *Image, w *image.Writer) { m.feed.Write(w) },
		read:  func(r *restorer, in *wire.Reader, count uint32) { r.store.feed.Read(in, count, r.store.feedFacts()) },
	}, {
		kinds: []byte{image.Setup}, since: release.SharedSetup,
		bytes: func(s *Store) int64 { return s.setup.Ledger.Bytes() },
		write: func(m *Image, w *image.Writer) { w.Records(m.setup.Ledger.Records) },
		read:  func(r *restorer, in *wire.Reader, count uint32) { r.store.setup.ReadLedger(in, count, r.store.level) },
	}, {
		kinds: []byte{image.Tombstones}, since: release.Tombstones,
		bytes: func(s *Store) int64 { return s.space.Tombstones.Bytes() },
		write: func(m *Image, w *image.Writer) { w.Records(m.tombstones.Records) },
		read: func(r *restorer, in *wire.Reader, count uint32) {
			expect(in, !r.nested)
			r.store.space.Tombstones.ReadRecord(in, count, r.records.Slot)
		},
	}, {
		kinds: indexRecords, since: release.Indexes,
		bytes: func(s *Store) int64 { return s.indexes.Bytes() },
		write: func(m *Image, w *image.Writer) {
			m.indexes.Write(w, m.postings)
			if w.Drains() {
				m.indexes = search.Image{}
			}
		},
		read: func(r *restorer, in *wire.Reader, count uint32) {
			r.store.indexes.ReadRecord(in, r.kind, count, r.records.Slot, r.records.Level)
		},
	}}
}

// expect refuses a record unless the earlier ones allow it.
func expect(in *wire.Reader, allowed bool) {
	if !allowed {
		in.Fail(image.ErrOrder)
	}
}

// Bytes returns the size of the records of an image, with a small error. It
// costs nothing.
func (s *Store) Bytes() int64 {
	n := image.Overhead + s.space.Bytes + s.origins.Bytes() + s.shards.Bytes()
	for i := range parts {
		if bytes := parts[i].bytes; bytes != nil {
			n += bytes(s)
		}
	}
	return n
}

// The log holds commands, so a replay needs the behaviour of the release that wrote them:
// replies, prices, the memory account and the digest. Code that changes any of these asks
// for the level, and keeps the old behaviour below it. tests/releases replays a log of
// each release.

// Level returns the feature level of the present slot.
func (s *Store) Level() release.Level { return s.level }

// RaiseLevel gives the following slots the behaviour of a level. It never lowers the level.
// A store that has seen no batch belongs to a new group, whose programs cannot rely on the
// replies of an earlier release, on reads that need no clock, or on messages that take no disk space.
func (s *Store) RaiseLevel(l release.Level) {
	if l <= s.level {
		return
	}
	if s.logTime == 0 {
		s.setup.SetDefaults(l)
	}
	if l >= release.Tombstones && !s.has(release.Tombstones) {
		s.space.BeginTombstones()
	}
	if l >= release.MessagesAfterUpgrades && !s.has(release.MessagesAfterUpgrades) {
		s.setup.TurnOnReplicatePublish()
	}
	s.level = l
	s.plan.current = false
	s.caches.reads.forget()
	s.reloadLibraries()
	s.sharePrograms()
	s.shareForward()
}

// has reports whether the present slot has the behaviour of a level.
func (s *Store) has(l release.Level) bool { return s.level >= l }

// GroupOptions returns the options that the members of this group share. Only the log and a restore
// may change them.
func (s *Store) GroupOptions() *groupopt.Stored { return &s.options }

// Origins returns the origins of the members. The caller must only read them.
func (s *Store) Origins() *origin.Table { return &s.origins }

// ForgetOrigins prepares the store for a new group, to which the old processes do not belong.
// It also ends the feed, because the old replicas may have another history, and empties large indexes,
// because the new members may have less memory.
func (s *Store) ForgetOrigins() {
	s.origins = origin.Table{}
	s.feed.End()
	s.indexes.PrepareForNewGroup()
}
