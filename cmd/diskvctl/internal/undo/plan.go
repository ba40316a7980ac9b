package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/cmd/internal/history"
	"diskv/internal/cli"
	"diskv/kv"
	"diskv/shard"
)

// moment orders the changes of one key, also across groups, whose slots and clocks do not compare.
type moment struct {
	tenure uint64 // see [history.Write.Tenure]
	history.Position
}

func (m moment) before(other moment) bool {
	return cmp.Or(cmp.Compare(m.tenure, other.tenure), m.Compare(other.Position)) < 0
}

// event is a write at its moment. The keys of a flush share one.
type event struct {
	moment
	*Write // nil until a key needs it
}

// entry is a key that the selected writes have changed.
type entry struct {
	key         string
	before, now kv.Value // before the first selected write, and at the end of the log
	first, last *event   // the first selected write, and the last change
	conflict    *Write   // the first later write of a client outside the selection
	earlier     earlierUndo
	unindexed   int64 // the memory that the indexes have freed with its changes
	shard       shard.ID
	db          uint8

	expired bool // its former deadline has passed
	listed  bool // as overwritten
	settled bool // this run has written it, or got a refusal
}

func (e *entry) String() string { return fmt.Sprintf("key %.100q in database %d", e.key, e.db) }

func (e *entry) finding(kind Kind, text string) Finding {
	return Finding{Kind: kind, DB: int(e.db), Key: append([]byte{}, e.key...), Text: text}
}

func (e *entry) unreadable(err error) error { return fmt.Errorf("the former value of %v: %w", e, err) }

// mark returns the mark of a transaction for this key alone.
func (e *entry) mark() string { return markOf(e.shard, []string{e.first.Slot}) }

// deadline returns the former deadline in Unix ms, or 0.
func (e *entry) deadline() int64 {
	if !e.before.Exists() {
		return 0
	}
	return e.before.Deadline()
}

// deletes reports whether the key must end up absent.
func (e *entry) deletes() bool { return e.expired || !e.before.Exists() }

// growth returns the memory that the write of the key adds, and the part of it that values-on-disk spares.
func (e *entry) growth() (bytes, sparable int64) {
	if !e.deletes() {
		bytes, sparable = e.before.Memory()
	}
	if e.now.Exists() {
		present, spared := e.now.Memory()
		bytes -= present
		sparable -= spared
	}
	return bytes, sparable
}

func (e *entry) shrinks() bool {
	bytes, _ := e.growth()
	return bytes < 0
}

// plan learns from the writes of the log what an undo has to do.
type plan struct {
	selection *history.Selection
	// ends has the last slot of each group that can have selected writes. It is nil during the first reading.
	ends map[shard.GroupID]uint64

	writes      selected
	keys        [kv.MaxDatabases]map[string]*entry
	shards      [shard.Count]bool // those of the keys
	drafts      map[draftKey]kv.Value
	definitions definitions
	notes       []Finding
}

// draftKey names a draft that an earlier run has left.
type draftKey struct {
	db   uint8
	name string
}

func newPlan(s history.Selection) *plan {
	return &plan{selection: &s, writes: selected{selection: &s, tenure: ^uint64(0)}, drafts: map[draftKey]kv.Value{}}
}

// visit is one write on its way through the plan.
type visit struct {
	*history.Write
	group       shard.GroupID // 0: a plain one
	selected    bool
	takesBack   []string // see readMark
	description *Write
	event       *event // of the last key
}

// described returns the description of the write, which most writes never need.
func (v *visit) described() *Write {
	if v.description == nil {
		v.description = describe(v.Write, v.group)
	}
	return v.description
}

// eventOf returns the write as an event of a key.
func (v *visit) eventOf(key []byte) *event {
	if at := (moment{v.Tenure(key), v.Position}); v.event == nil || v.event.moment != at {
		v.event = &event{moment: at}
	}
	return v.event
}

// byClient reports whether somebody has asked for the write. Expiry and eviction are neither selected nor a conflict.
func (v *visit) byClient() bool { return v.Cause != history.Expiry && v.Cause != history.Eviction }

// undoes reports whether an undo has made this write, to take back the one at SLOT.N.
func (v *visit) undoes(slot string) bool {
	_, listed := slices.BinarySearch(v.takesBack, slot)
	return listed
}

// visit takes the next write of a group. The groups may come in any order.
func (p *plan) visit(group shard.GroupID, w *history.Write) {
	if w.Cause == history.ShardMove {
		return
	}
	v := &visit{Write: w, group: group}
	selecting := p.ends == nil
	v.selected = v.byClient() && p.selection.HasWrite(w) && (selecting || w.Origin.Slot <= p.ends[group])
	if !v.selected && p.writes.count == 0 {
		return
	}
	if w.Cause == history.ByClient {
		v.takesBack = readMark(w.Args())
	}
	matters := p.definitions.visit(v, p, selecting)
	for c := range w.Selected(p.selection) {
		if v.takesBack != nil && isDraft(c.Key) {
			continue
		}
		if v.selected && selecting {
			p.add(v, &c)
		}
		if e := p.keys[c.DB][string(c.Key)]; e != nil {
			p.observe(v, e, &c)
			matters = matters || !e.earlier.covers(v.eventOf(c.Key))
		}
	}
	if v.takesBack != nil {
		p.noteDrafts(w)
	}
	if v.selected && selecting {
		p.noteOthers(v)
	}
	if v.selected && selecting && matters {
		p.writes.add(v.described(), w.Session)
	}
}

// add records the change of a selected write, unless its key has an earlier one.
func (p *plan) add(v *visit, c *history.Change) {
	at, e := v.eventOf(c.Key), p.keys[c.DB][string(c.Key)]
	if e != nil && !at.before(e.first.moment) {
		return
	}
	if e == nil {
		e = &entry{key: string(c.Key), db: uint8(c.DB), shard: shard.Of(c.Key)}
		if p.keys[c.DB] == nil {
			p.keys[c.DB] = map[string]*entry{}
		}
		p.keys[c.DB][e.key] = e
		p.shards[e.shard] = true
	}
	at.Write = v.described()
	e.first = at
	e.before = c.Before
	p.writes.tenure = min(p.writes.tenure, at.tenure)
}

// observe records a change of a key of the plan.
func (p *plan) observe(v *visit, e *entry, c *history.Change) {
	at := v.eventOf(c.Key)
	if at.before(e.first.moment) {
		return
	}
	if e.last == nil || !at.before(e.last.moment) {
		e.last = at
		e.now = c.After
	}
	e.earlier.observe(v, at, e.first.Write, p.selection)
	if v.byClient() && !v.selected && !v.undoes(e.first.Slot) && e.conflict == nil {
		e.conflict = v.described()
	}
}

// chargeIndexes divides the memory that the indexes have freed in a write among its keys. The undo of a key needs it again.
func (p *plan) chargeIndexes(w *history.Write, freed int64) {
	if freed == 0 || p.writes.count == 0 {
		return
	}
	var documents int64
	for c := range w.Changes() {
		if mayBeIndexed(&c) {
			documents++
		}
	}
	for c := range w.Changes() {
		if e := p.keys[c.DB][string(c.Key)]; e != nil && mayBeIndexed(&c) {
			e.unindexed += freed / documents
		}
	}
}

func mayBeIndexed(c *history.Change) bool {
	return c.Before.Exists() && c.Before.Type() != kv.TypeString || c.After.Exists() && c.After.Type() != kv.TypeString
}

// noteKept tells of the keys that stay as they are, although the selection has later writes of them.
func (p *plan) noteKept() {
	kept := 0
	for e := range p.each {
		if e.earlier.holds() && e.earlier.followed {
			kept++
		}
	}
	if kept > 0 {
		p.note(Note, "an earlier undo has written %s, whose later writes stay; to take those back, begin the selection after that undo", cli.Count(kept, "key"))
	}
}

// noteDrafts follows the drafts in a write of an undo.
func (p *plan) noteDrafts(w *history.Write) {
	for c := range w.Changes() {
		if isDraft(c.Key) {
			p.drafts[draftKey{uint8(c.DB), string(c.Key)}] = c.After
		}
	}
}

// noteOthers lists the changes of a selected write that no undo takes back.
func (p *plan) noteOthers(v *visit) {
	if len(v.Others) > 0 && !p.namesKeys() {
		p.note(NeverUndone, "the change of %s in %v", strings.Join(v.Others, " and "), v.described())
	}
}

func (p *plan) note(kind Kind, format string, args ...any) {
	p.notes = append(p.notes, Finding{Kind: kind, Text: fmt.Sprintf(format, args...)})
}

// namesKeys reports whether the selection asks for certain keys, and so for nothing else.
func (p *plan) namesKeys() bool { return len(p.selection.Keys)+len(p.selection.Prefixes) > 0 }

// each yields all entries.
func (p *plan) each(yield func(*entry) bool) {
	for _, entries := range &p.keys {
		for _, e := range entries {
			if !yield(e) {
				return
			}
		}
	}
}

// forgetObservations keeps only the first selected write of each key, for a second reading.
func (p *plan) forgetObservations() {
	for e := range p.each {
		e.last = nil
		e.conflict = nil
		e.earlier = earlierUndo{}
	}
}

// sorted returns the entries in the order of their writes. Keys that free memory come first, so that a full group has
// room for the others. Neighbours share a database and a shard, and so a transaction.
func (p *plan) sorted() []*entry {
	type bucket struct {
		grows bool
		db    uint8
		shard shard.ID
	}
	buckets, total := map[bucket][]*entry{}, 0 // one sort of all entries would mostly wait for memory
	for e := range p.each {
		b := bucket{!e.shrinks(), e.db, e.shard}
		buckets[b] = append(buckets[b], e)
		total++
	}
	order := slices.SortedFunc(maps.Keys(buckets), func(a, b bucket) int { return cmp.Or(cmp.Compare(a.db, b.db), cmp.Compare(a.shard, b.shard)) })
	all := make([]*entry, 0, total)
	for _, grows := range []bool{false, true} {
		for _, b := range order {
			if b.grows == grows {
				slices.SortFunc(buckets[b], func(x, y *entry) int { return strings.Compare(x.key, y.key) })
				all = append(all, buckets[b]...)
			}
		}
	}
	return all
}

// dropSettled forgets the entries that this run has written, and returns the others. So their former values make room for
// the copies that a further reading of the log brings.
func (p *plan) dropSettled(entries []*entry) []*entry {
	return slices.DeleteFunc(entries, func(e *entry) bool {
		if e.settled {
			delete(p.keys[e.db], e.key)
		}
		return e.settled
	})
}
