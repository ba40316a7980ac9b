package kv

import (
	"crypto/sha256"

	"diskv/internal/record"
	"diskv/internal/state/cold"
	"diskv/internal/state/origin"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/scripting"
	"diskv/kv/internal/search"
	"diskv/kv/internal/session"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/spill"
)

// Image is the state at one moment. Another goroutine may read it while the
// store goes on. Data that the store replaces meanwhile stays in memory until
// the image is dropped. Package internal/image has the format of its records.
type Image struct {
	state
	view              *keyspace.View
	loan              keyspace.Loan
	slot              uint64
	keys              int
	tombstones        keyspace.Tombstones
	sessions          session.Snapshot
	shards            sharding.Snapshot
	replicaOf         replication.Link
	staged            *Image // the full copy of the link; nil: none
	feed              replication.FeedImage
	indexes           search.Image
	stubs, namesFiles bool  // see KeepStubs; a staged copy has the files of its group
	inFiles           int64 // the bytes that stubs save
	failure           error // see Err
	postings          bool
	bytes             int64
}

// Config returns the number of the group's config, or 0 if it has none.
func (m *Image) Config() uint64 { return m.shards.ConfigNum() }

// Image returns the present state. It takes some microseconds for each used
// database, whatever its size. From then on the store copies data once before it changes
// it.
func (s *Store) Image() *Image {
	copied := s.state
	copied.origins = s.origins.Image()
	var staged *Image
	if s.staged() != nil {
		staged = s.staged().Image()
	}
	return &Image{
		state: copied, view: s.space.View(), loan: s.space.Lend(), slot: s.space.Slot, keys: s.space.Keys, tombstones: s.space.Tombstones,
		sessions: s.sessions.Snapshot(), shards: s.shards.Snapshot(), replicaOf: s.replicaOf.WithoutCopy(), staged: staged, feed: s.feed.Image(),
		indexes: s.indexes.Image(), bytes: s.Bytes(), inFiles: s.space.Spillable.InFiles(keyspace.StubBytes), failure: s.values.Failure(),
	}
}

// IncludePostings adds the postings of the indexes to the records. They make [Restore] much
// faster, but differ between stores with the same state.
func (m *Image) IncludePostings() {
	if !m.postings {
		m.postings, m.bytes = true, m.bytes+m.indexes.PostingsBytes()
	}
}

// KeepStubs makes the records those of a member's own snapshot. They name its value files, and have stubs in place of cold values.
func (m *Image) KeepStubs() {
	if spill.HasShelf(m.view.Files) {
		return
	}
	m.namesFiles = len(m.view.Files) > 0
	for part := m; part != nil && !part.stubs; part = part.staged {
		part.stubs = true
		m.bytes -= part.inFiles
	}
	m.Close()
}

// Close follows the last read of a value, so that removed value files can give their space back. [Image.Drain] and [RDB.WriteTo] call it.
func (m *Image) Close() {
	for part := m; part != nil; part = part.staged {
		part.loan.End()
	}
}

// Err returns the first value that the image could not read, for methods without an error of their own.
func (m *Image) Err() error { return m.failure }

// whole loads the value of an item. It records a failure for [Image.Err].
func (m *Image) whole(it keyspace.Item) (_ keyspace.Item, ok bool) {
	it, err := m.view.Files.Whole(it)
	if err != nil {
		m.failure = err
	}
	return it, err == nil
}

// Bytes returns the approximate size of the records.
func (m *Image) Bytes() int64 { return m.bytes }

// Records calls add with every record of the image, in order, and returns the
// first error of add or of a value file. add must copy the bytes that it keeps. A record is not
// much larger than 64 KiB unless it holds one larger value.
func (m *Image) Records(add func(record []byte) error) error {
	return m.write(image.NewWriter(add, false))
}

// Drain is [Image.Records] for the last reader of an image. It drops the keys as it goes, so that
// replaced values leave the memory early.
func (m *Image) Drain(add func(record []byte) error) error {
	defer m.Close()
	return m.write(image.NewWriter(add, true))
}

func (m *Image) write(w *image.Writer) error {
	w.Fail(m.failure)
	w.Header(image.Header{Slot: m.slot, LogTime: m.logTime, SessionOffset: m.sessions.Offset(), Level: m.level})
	if m.namesFiles {
		w.Records(func(add func([]byte) error) error { return add(cold.Table(m.view.Files).AppendRecord(nil)) })
	}
	if !m.stubs {
		w.LoadFrom(m.view.Files)
	}
	for i := range parts {
		parts[i].write(m, w)
	}
	for _, db := range m.view.Used() {
		w.Database(db)
	}
	m.sessions.Write(w)
	writeOrigins(w, &m.origins)
	m.shards.Write(w)
	keys, sessions := m.shards.Counts()
	w.End(m.keys+keys, m.sessions.Len()+sessions)
	return w.Err()
}

// writeOrigins adds one record for each origin, and one for each part of its upload.
func writeOrigins(w *image.Writer, t *origin.Table) {
	for member := range t {
		if t[member].ID != 0 {
			w.Record(image.Origin, func(dst []byte) []byte { return t.Append(dst, member) })
		}
		for part := range t.Parts(member) {
			w.Record(image.Origin, func(dst []byte) []byte { return t.AppendPart(dst, member, part) })
		}
	}
}

// Digest returns a fingerprint of the whole state: keys, values, expiries,
// sessions, scripts, slot and log time. Replicas that have applied the same slots have
// the same digest. It reads the whole state, and is zero if a value cannot be read.
func (s *Store) Digest() [sha256.Size]byte {
	return record.Digest(s.Image().Records)
}

// Libraries returns the sources of the libraries of functions, in the order of their names.
func (m *Image) Libraries() []string { return scripting.LibrarySources(m.programs) }

// Scripts returns the number of cached scripts.
func (m *Image) Scripts() int { return m.programs.Counts().Scripts }

// HasUsers reports whether somebody has edited the users.
func (m *Image) HasUsers() bool { return m.setup.Users.Version != 0 }

// ChangedSettings returns the names of the settings that differ from their initial values. It
// omits those that each new group turns on by itself.
func (m *Image) ChangedSettings() []string { return m.setup.ChosenSettings() }
