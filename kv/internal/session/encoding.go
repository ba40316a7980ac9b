package session

import (
	"encoding/binary"
	"fmt"
	"iter"

	"diskv/internal/ordered"
	"diskv/internal/redis/acl"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/shard"
)

// A session in a sessions record of an image:
//
//	birth u64 (ms), random u64, seq u64, shard u16, flags u8, database u8, used i64 (ms),
//	reply u32 + bytes, owner u32 + bytes if there is one, key u32 + bytes if there is one
//
// The reply of a [Round] is its list of entries (round.go). A chunk never has such a list.
//
// A session in a chunk of a migration:
//
//	birth u64 (ms), random u64, seq u64, shard u16, flags u8,
//	reply u32 + bytes if there is one, owner u32 + bytes if there is one
const (
	withoutReply = 1   // flag: the reply was not kept, or stays with another shard
	withOwner    = 2   // flag; needs release.SessionOwners
	kindShift    = 2   // of the three flags that hold the Kind; only in an image, with release.Revocations
	withHold     = 32  // flag: see [Effect.Held]; the same
	withOverdue  = 64  // flag: see [Effect.Overdue]; the same
	withKey      = 128 // flag: see [Effect.Key]; the same

	entryOverhead = 40 // bytes of a session in an image, besides its reply and owner
)

// appendHead appends the fields with which both encodings begin.
func (e *Session) appendHead(dst []byte, effect Effect) []byte {
	flags := byte(effect.Kind) << kindShift
	if e.Reply == nil {
		flags |= withoutReply
	}
	if e.Owner != "" {
		flags |= withOwner
	}
	if effect.Held {
		flags |= withHold
	}
	if effect.Overdue {
		flags |= withOverdue
	}
	if effect.Key != "" {
		flags |= withKey
	}
	dst = binary.LittleEndian.AppendUint64(AppendID(dst, e.ID), e.Seq)
	return append(binary.LittleEndian.AppendUint16(dst, uint16(e.Shard)), flags)
}

func readHead(in *wire.Reader) (e Session, flags byte) {
	return Session{ID: ReadID(in), Seq: in.Uint64(), Shard: shard.ID(in.Uint16())}, in.Uint8()
}

func (e *Session) validHead(flags byte) bool {
	return e.ID.IsValid() && e.Seq != 0 && e.Shard < shard.Count && flags&^(withoutReply|withOwner) == 0
}

func (e *Session) appendOwner(dst []byte) []byte {
	if e.Owner == "" {
		return dst
	}
	return wire.AppendBytes(dst, []byte(e.Owner))
}

// readOwner is the inverse of appendOwner, for a session with these flags.
func readOwner(in *wire.Reader, flags byte) string {
	if flags&withOwner == 0 {
		return ""
	}
	owner := in.Bytes(acl.MaxName)
	if in.Err() == nil && len(owner) == 0 {
		in.Fail(image.ErrEntry)
	}
	return string(owner)
}

// ChunkSize returns the length of the result of AppendToChunk.
func (e *Session) ChunkSize() int {
	size := 16 + 8 + 2 + 1
	if e.Reply != nil {
		size += 4 + len(e.Reply)
	}
	if e.Owner != "" {
		size += 4 + len(e.Owner)
	}
	return size
}

// AppendToChunk appends the session as a chunk has it.
func (e *Session) AppendToChunk(dst []byte) []byte {
	dst = e.appendHead(dst, Effect{})
	if e.Reply != nil {
		dst = wire.AppendBytes(dst, e.Reply)
	}
	return e.appendOwner(dst)
}

// ReadFromChunk is the inverse of [Session.AppendToChunk]. The reply aliases the input.
func ReadFromChunk(in *wire.Reader) Session {
	e, flags := readHead(in)
	if !e.validHead(flags) {
		in.Fail(image.ErrEntry)
	}
	if flags&withoutReply == 0 {
		e.Reply = in.Bytes(MaxPoppedReply)
		if in.Err() == nil && len(e.Reply) == 0 {
			in.Fail(image.ErrEntry)
		}
	}
	e.Owner = readOwner(in, flags)
	return e
}

// ReadEntry reads a session of an image, whose reply aliases the input. valid is false for values that
// no table writes.
func ReadEntry(in *wire.Reader) (e Session, valid bool) {
	e, flags := readHead(in)
	e.Effect = Effect{Kind: Kind(flags &^ (withHold | withOverdue | withKey) >> kindShift), DB: in.Uint8(), Held: flags&withHold != 0, Overdue: flags&withOverdue != 0}
	hasKey := flags&withKey != 0
	flags &= 1<<kindShift - 1
	e.Used = in.Int64()
	sound := true
	if e.Effect.Kind == Round {
		e.Reply = in.Bytes(maxRoundBytes)
		e.held, sound = e.measureRound()
	} else {
		e.Reply = in.Bytes(MaxPoppedReply)
	}
	e.Owner = readOwner(in, flags)
	if hasKey {
		e.Effect.Key = string(in.Bytes(MaxPopKey))
	}
	return e, sound && e.validHead(flags) && e.Effect.valid() && hasKey == (e.Effect.Key != "") && (flags&withoutReply != 0) == (len(e.Reply) == 0)
}

// Reader reads the sessions records of an image. The zero value is ready.
type Reader struct {
	Count int // of all sessions so far
	last  ID
}

// EndRun follows a record of another kind. Only the sessions within a run of records ascend.
func (r *Reader) EndRun() { r.last = ID{} }

// ReadRecord passes the sessions of a record to add.
func (r *Reader) ReadRecord(in *wire.Reader, count uint32, level release.Level, add func(Session)) {
	for ; count > 0; count-- {
		e, valid := ReadEntry(in)
		switch {
		case in.Err() != nil:
		case !valid || e.Owner != "" && level < release.SessionOwners || e.Effect != Effect{} && level < release.Revocations:
			in.Fail(image.ErrEntry)
		case e.Effect.Kind == Round && level < release.SharedSessions:
			in.Fail(image.ErrEntry)
		case r.last.Compare(e.ID) >= 0:
			in.Fail(image.ErrOrder)
		}
		if in.Err() != nil {
			return
		}
		if len(e.Reply) == 0 {
			e.Reply = nil
		} else {
			e.Reply = append(make([]byte, 0, len(e.Reply)), e.Reply...)
		}
		r.last = e.ID
		r.Count++
		add(e)
	}
}

// Restore adds a session of an image.
func (t *Table) Restore(e Session) (grown, due int64) {
	before := t.bytes
	t.remember(e)
	return t.change(before)
}

// Snapshot is a table at one moment, for an image or a frozen batch of shards. Any goroutine may read it.
type Snapshot struct {
	all    ordered.Tree[Session]
	bytes  int64
	offset int64
}

// Snapshot returns the present sessions. It takes constant time.
func (t *Table) Snapshot() Snapshot { return Snapshot{ordered.Clone(t.sessions()), t.bytes, t.offset} }

// NewSnapshot returns an empty snapshot, for [Snapshot.Restore].
func NewSnapshot(offset int64) Snapshot { return Snapshot{all: newTree(), offset: offset} }

// Restore adds a session of an image, and returns its size. Nobody may read the snapshot yet.
func (s *Snapshot) Restore(e Session) (grown int64) {
	ordered.Of(s.all).ReplaceOrInsert(e)
	s.bytes += e.size()
	return e.size()
}

// Len returns the number of entries in the records, which includes a mark.
func (s *Snapshot) Len() int { return ordered.Of(s.all).Len() }

// Bytes is like [Table.Bytes].
func (s *Snapshot) Bytes() int64 { return s.bytes }

// Offset is like [Table.Offset].
func (s *Snapshot) Offset() int64 { return s.offset }

// Has reports whether the snapshot has a session.
func (s *Snapshot) Has(id ID) bool { return ordered.Of(s.all).Has(Session{ID: id}) }

// After yields the sessions with a later id, in order.
func (s *Snapshot) After(id ID) iter.Seq[Session] {
	return func(yield func(Session) bool) {
		ordered.Of(s.all).AscendGreaterOrEqual(Session{ID: id}, func(e Session) bool { return e.ID == id || yield(e) })
	}
}

// Write adds the sessions records to an image.
func (s *Snapshot) Write(w *image.Writer) {
	ordered.Of(s.all).Ascend(func(e Session) bool {
		w.Entry(image.Sessions)
		w.Buf = binary.LittleEndian.AppendUint64(append(e.appendHead(w.Buf, e.Effect), e.Effect.DB), uint64(e.Used))
		w.Buf = e.appendOwner(wire.AppendBytes(w.Buf, e.Reply))
		if e.Effect.Key != "" {
			w.Buf = wire.AppendBytes(w.Buf, []byte(e.Effect.Key))
		}
		return w.Err() == nil
	})
	w.Flush()
}

// Verify checks the size. It reads all sessions.
func (s *Snapshot) Verify() error {
	bytes := int64(0)
	for e := range s.After(ID{}) {
		bytes += e.size()
	}
	if bytes != s.bytes {
		return fmt.Errorf("sessions have %d bytes, counted as %d", bytes, s.bytes)
	}
	return nil
}
