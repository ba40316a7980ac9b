package image

import (
	"bytes"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/state/cold"
	"diskv/internal/wire"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// Most of a restore is the allocation and the copy of its items. That needs nothing but the record, so any goroutine may do
// it for a [Decoded]. The [Reader] then takes the results in the order of the records, so the state and the error do
// not depend on which goroutine was first.

// Decoded is a keys record with its items. The zero value is empty.
type Decoded struct {
	spans []span
	refs  []cold.Ref  // of the stubs
	after wire.Reader // of the record, behind the entries or at the first invalid one
}

// span is a run of whole items of one shard, or else one part of a larger item.
type span struct {
	shard   shard.ID
	run     keyspace.Run
	part    *Part // it aliases the record
	changed uint64
	leaves  seq.Leaves // of a collection's part
}

// Decode replaces the content by the rest of a keys record in an image with a header. The record must stay valid until [Reader.AddKeys].
func (d *Decoded) Decode(in *wire.Reader, count uint32, h Header) {
	d.spans = d.spans[:0]
	d.refs = d.refs[:0]
	for ; count > 0 && in.Err() == nil; count-- {
		d.entry(in, &h)
	}
	for i := range d.spans {
		d.spans[i].run.Seal()
	}
	d.after = *in
}

func (d *Decoded) entry(in *wire.Reader, h *Header) {
	changed := in.Uint64()
	p := Part{onlyCounts: true}
	p.read(in)
	if in.Err() == nil && changed > h.Slot {
		in.Fail(ErrEntry)
	}
	if in.Err() != nil {
		return
	}
	id := shard.Of(p.Key)
	if p.First > 0 || p.Next > 0 || p.IsSealed() {
		s := d.newSpan(id)
		s.part = new(p)
		s.changed = changed
		if !p.IsSealed() {
			s.leaves = seq.Cut(p.encoded)
		}
		return
	}
	if p.Stub != nil {
		d.refs = append(d.refs, p.Stub.Ref())
	}
	run := d.runOf(id)
	if items := run.Items(); len(items) > 0 && bytes.Compare(items[len(items)-1].Key(), p.Key) >= 0 {
		in.Fail(ErrOrder)
		return
	}
	run.Add(h.stored(p.wholeItem(), changed))
}

// stored returns a new item as the state of an image has it.
func (h *Header) stored(it keyspace.Item, changed uint64) keyspace.Item {
	it = it.ChangedAt(changed)
	it.Touch(h.LogTime / nanosPerMilli)
	return it
}

// runOf returns the run for the next whole item.
func (d *Decoded) runOf(id shard.ID) *keyspace.Run {
	if last := len(d.spans) - 1; last >= 0 && d.spans[last].shard == id && d.spans[last].part == nil {
		return &d.spans[last].run
	}
	return &d.newSpan(id).run
}

// newSpan appends an empty span. It reuses the memory of an earlier record.
func (d *Decoded) newSpan(id shard.ID) *span {
	n := len(d.spans)
	d.spans = slices.Grow(d.spans, 1)[:n+1]
	s := &d.spans[n]
	s.run.Reset()
	*s = span{shard: id, run: s.run}
	return s
}

// wholeItem returns the item of a part that is its only one.
func (p *Part) wholeItem() keyspace.Item {
	switch {
	case p.Stub != nil:
		return p.ColdItem()
	case p.Type == keyspace.TypeString:
		return keyspace.NewItem(p.Type, p.Key, p.Value, p.Expiry)
	}
	return keyspace.NewEncoded(p.Type, p.Key, p.Form, p.encoded, p.count, p.Expiry)
}

// Place returns the data that takes the keys of a migrating shard in a section.
type Place func(Section, shard.ID) (*keyspace.ShardData, error)

// ReadKeys reads a keys record.
func (r *Reader) ReadKeys(in *wire.Reader, count uint32, place Place) {
	r.decoded.Decode(in, count, r.Header)
	r.AddKeys(in, &r.decoded, place)
}

// AddKeys is [Reader.ReadKeys] for a record that is already decoded.
func (r *Reader) AddKeys(in *wire.Reader, d *Decoded, place Place) {
	*in = d.after
	if in.Err() != nil {
		return
	}
	if err := r.addKeys(d, place); err != nil {
		in.Fail(err)
	}
}

func (r *Reader) addKeys(d *Decoded, place Place) error {
	for _, ref := range d.refs {
		if r.Values == nil || !r.Values.Holds(ref) {
			return ErrEntry
		}
	}
	for i := range d.spans {
		add := r.addRun
		if d.spans[i].part != nil {
			add = r.addPart
		}
		if err := add(&d.spans[i], place); err != nil {
			return err
		}
	}
	return nil
}

// addPart extends the unfinished item. After its last part, that item is a run of its own.
func (r *Reader) addPart(s *span, place Place) error {
	p, before := s.part, r.unfinished
	if p.IsSealed() || r.sealed != nil {
		return r.addSealedPart(s, place)
	}
	if p.First != r.nextEntry || p.First > 0 && !bytes.Equal(p.Key, before.Key()) {
		return ErrOrder
	}
	it := p.after(before, func(entries *seq.Seq) seq.Seq { return entries.Append(s.leaves) })
	r.nextEntry = p.Next
	if p.Next > 0 {
		r.unfinished = it
		return nil
	}
	r.unfinished = keyspace.Item{}
	s.run.Add(r.stored(it, s.changed))
	s.run.Seal()
	return r.addRun(s, place)
}

func (r *Reader) addRun(s *span, place Place) error {
	r.items += len(s.run.Items())
	if r.nextEntry > 0 {
		return ErrOrder
	}
	run := r.withoutOmitted(&s.run)
	items := run.Items()
	switch {
	case len(items) == 0:
		return nil
	case r.filler.Shard == nil || s.shard > r.shard:
		if err := r.beginShard(s.shard, place); err != nil {
			return err
		}
	case s.shard < r.shard || bytes.Compare(r.lastItem.Key(), items[0].Key()) >= 0:
		return ErrOrder
	}
	var spiller keyspace.Spiller
	if r.section != InIncoming { // more parts of an arriving item may follow
		spiller = r.Values
	}
	r.filler.Add(run, spiller)
	r.lastItem = items[len(items)-1]
	return nil
}

// withoutOmitted returns the items of a run that a repair keeps.
func (r *Reader) withoutOmitted(all *keyspace.Run) *keyspace.Run {
	if r.Values == nil || r.Values.Omit() == nil {
		return all
	}
	kept, omits := new(keyspace.Run), r.Values.Omit()
	for _, it := range all.Items() {
		if !omits(it) {
			kept.Add(it)
		}
	}
	kept.Seal()
	return kept
}

func (r *Reader) beginShard(id shard.ID, place Place) error {
	r.finishShard()
	d, err := r.shardFor(id, place)
	if err != nil {
		return err
	}
	if d.Items.Len() > 0 {
		return ErrOrder
	}
	r.shard = id
	r.filler.Begin(r.space, d, r.section != InKept)
	return nil
}

func (r *Reader) shardFor(id shard.ID, place Place) (*keyspace.ShardData, error) {
	if r.section == InKeys {
		return r.space.Mutable(r.db, id), nil
	}
	return place(r.section, id)
}

// finishShard completes the shard of the last items.
func (r *Reader) finishShard() {
	d := r.filler.Shard
	if d == nil {
		return
	}
	expires := r.filler.End()
	if r.section == InKeys {
		r.space.CountIn(r.db, r.shard, d.Items.Len(), expires)
		r.space.CountDated(r.db, d.Deadlines.Dated())
		r.db.Index(r.shard, d)
	}
}
