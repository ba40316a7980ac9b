package inspect

import (
	"bytes"
	"errors"
	"fmt"

	"diskv/internal/data/seq"
	"diskv/internal/record"
	"diskv/internal/redis/indexdef"
	"diskv/internal/state/cold"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/search"
	"diskv/kv/internal/session"
	"diskv/kv/internal/spill"
	"diskv/shard"
)

// ImageRecord is a decoded record of an image, for tools that inspect a
// snapshot. Only a restore checks a whole image.
type ImageRecord struct {
	// Kind is "state", "settings", "programs", "ledger", "changes", "database", "keys", "removals",
	// "sessions", "end", or another word for a record of shard migration.
	Kind string
	// Count is the number in the head of the record, such as the number of its
	// keys or sessions.
	Count uint32
	// Slot and LogTime (ns) are set for a state record.
	Slot    uint64
	LogTime int64
	// DB is set for a database record. The following keys belong to that database.
	DB uint8
	// Items are the keys that end in a keys record, and Sessions the entries of a
	// sessions record.
	Items    []Item
	Sessions []ImageSession
	// Damaged has the keys of a keys record whose values cannot be read, and the blocks of lists. Items lacks them.
	Damaged []Damage
	// Programs are the sources of scripts and libraries. They alias the record.
	Programs [][]byte
	// Index is set for the record of a search index.
	Index *indexdef.Definition
}

// Damage is a value that cannot be read.
type Damage struct {
	*cold.DamageError
	Elements int // if it is a block in the middle of a list; otherwise 0
}

// addDamage adds the error of a read if that is one of damage, and returns whether it is.
func (rec *ImageRecord) addDamage(err error, elements int) (damaged bool) {
	damage, damaged := errors.AsType[*cold.DamageError](err)
	if damaged {
		rec.Damaged = append(rec.Damaged, Damage{damage, elements})
	}
	return damaged
}

// ImageSession is the remembered state of a session. The reply aliases the
// record.
type ImageSession struct {
	ID    session.ID
	Seq   uint64
	Shard shard.ID
	Used  int64  // ms of session time
	Reply []byte // in RESP3; nil: not kept
}

var errNoSession = errors.New("invalid session")

var errPartOrder = errors.New("the parts of an item are out of order")

// ImageReader decodes the records of an image in their order, and joins the parts of
// items. The zero value is ready.
type ImageReader struct {
	// SplitSealed makes each part of a sealed list an item. A backup has the blocks themselves, so the joined list may exceed the memory.
	SplitSealed bool

	unfinished *Collection
	key        []byte // of the unfinished collection
	nextEntry  int    // of an unfinished list that is split
	strings    image.StringJoiner
	disk       cold.Disk
	files      keyspace.Files
}

// UseDisk lets the reader load the cold values of a member's snapshot.
func (r *ImageReader) UseDisk(disk cold.Disk) { r.disk = disk }

// load adds the item of a part with a stub to a record.
func (r *ImageReader) load(rec *ImageRecord, p *image.Part, changed uint64) {
	whole, err := r.files.Whole(p.ColdItem().ChangedAt(changed))
	if damaged := rec.addDamage(err, 0); damaged {
		return
	}
	it := Item{Type: p.Type, Key: p.Key, Changed: changed, Expiry: p.Expiry}
	if p.Type == keyspace.TypeString {
		it.Value = whole.Value()
	} else {
		it.Collection = &Collection{Kind: p.Type, Entries: whole.Entries()}
	}
	rec.Items = append(rec.Items, it)
}

// join adds a part. It returns the collection so far, or nil for a string.
func (r *ImageReader) join(p *image.Part) (*Collection, error) {
	v := r.unfinished
	r.unfinished = nil
	switch {
	case r.nextEntry > 0:
		return nil, errPartOrder
	case v == nil && p.Type == keyspace.TypeString:
		return nil, nil
	case v == nil && p.First == 0:
		v, r.key = &Collection{Kind: p.Type, Entries: seq.Seq{Form: p.Form}}, append(r.key[:0], p.Key...)
	case v == nil || p.First != v.Entries.Len() || p.Type != v.Kind || !bytes.Equal(p.Key, r.key):
		return nil, errPartOrder
	}
	v.Entries = v.Entries.Splice(p.First, p.First, p.Entries...)
	if p.Next != 0 {
		r.unfinished = v
	}
	return v, nil
}

// Read decodes the next record. It returns only the kind and count of a record of shard
// migration.
func (r *ImageReader) Read(b []byte) (ImageRecord, error) {
	in := wire.NewReader(b)
	kind, count := record.ReadHead(in)
	rec := ImageRecord{Kind: image.Name(kind), Count: count}
	if in.Err() == nil && rec.Kind == "" {
		in.Fail(image.ErrKind)
	}
	switch kind {
	case image.State:
		h := image.ReadHeader(in, count)
		rec.Slot, rec.LogTime = h.Slot, h.LogTime
	case image.Files:
		list := cold.ReadRecord(in, count)
		if in.Err() != nil {
			break
		}
		var err error
		r.files, err = spill.OpenFiles(r.disk, list)
		if err != nil {
			return ImageRecord{}, err
		}
	case image.Programs:
		for range rec.Count {
			_, source := program.ReadEntry(in)
			if in.Err() != nil {
				break
			}
			rec.Programs = append(rec.Programs, source)
		}
	case image.Index:
		rec.Index = search.ReadDefinition(in, count)
	case image.Database:
		rec.DB = in.Uint8()
		_ = in.Uint64() // last swap
	case image.Keys:
		for range rec.Count {
			changed := in.Uint64()
			e := image.ReadPartOrStub(in)
			if e.Stub != nil && !r.files.Holds(e.Stub.Ref()) {
				in.Fail(image.ErrEntry)
			}
			if in.Err() != nil {
				break
			}
			if e.Stub != nil {
				r.load(&rec, &e, changed)
				continue
			}
			it := Item{Type: e.Type, Key: e.Key, Changed: changed, Expiry: e.Expiry}
			var ordered bool
			it.Value, ordered = r.strings.Join(&e)
			if !ordered {
				in.Fail(errPartOrder)
				break
			}
			if r.SplitSealed && e.IsSealed() {
				if err := r.readSealedPart(&rec, &e, it); err != nil {
					in.Fail(err)
				}
				continue
			}
			var err error
			it.Collection, err = r.join(&e)
			if err == nil && e.Next == 0 && e.IsSealed() {
				err = r.joinSealed(&rec, it.Collection)
			}
			if err != nil {
				in.Fail(err)
			} else if e.Next == 0 {
				rec.Items = append(rec.Items, it)
			}
		}
	case image.Sessions:
		for range rec.Count {
			s, _ := session.ReadEntry(in)
			if in.Err() == nil && !s.ID.IsValid() {
				in.Fail(errNoSession)
			}
			if in.Err() != nil {
				break
			}
			rec.Sessions = append(rec.Sessions, ImageSession{s.ID, s.Seq, s.Shard, s.Used, s.Reply})
		}
	default:
		in.Fixed(in.Len())
	}
	if err := in.Close(); err != nil {
		return ImageRecord{}, fmt.Errorf("record of an image: %w", err)
	}
	return rec, nil
}
