package undo

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/kv"
	"diskv/shard"
)

// moment orders the changes of one key, also across groups, whose slots and clocks do not compare.
type moment struct {
	tenure uint64 // see [history.Write.Tenure]
	history.Position
}

func (m moment) compare(other moment) int {
	return cmp.Or(cmp.Compare(m.tenure, other.tenure), m.Compare(other.Position))
}

func (m moment) before(other moment) bool { return m.compare(other) < 0 }

// event is a write at its moment. The keys of a flush share one.
type event struct {
	moment
	*Write // nil until a key needs it
	shape  shapeID
}

// plan learns from the writes of the log what an undo has to do.
type plan struct {
	selection *history.Selection
	// ends has the last slot of each group that can have selected writes. It is nil during the first reading.
	ends map[shard.GroupID]uint64

	writes      selected
	keys        [kv.MaxDatabases]map[string]*entry
	shards      [shard.Count]bool // those of the keys
	drafts      seenDrafts
	run         uint64 // a random id
	preview     Preview
	definitions definitions
	notes       []Finding
	cutWrites   int // selected writes that also change keys outside the selection
	undos       undoFilter
	work        workFilter
	lifetimes   lifetimes
	inRange     rangeCounts
	coverage    coverage
	sweeps      []sweep
	derivations derivations
	returns     returns
	missed      []missedDeletion // in the selection, during the first reading
	prefix      string           // that Into has added to the keys
	joints      []*jointWrite    // only for an overwrite
	restores    map[place]bool   // the writes of undos that follow the shown plan
	merging     bool
	replacing   bool
	copying     bool
	overwriting bool
	partial     bool
	shown       bool  // the operator has seen the counts
	err         error // the first value that could not be read
}

func newPlan(o *Options) *plan {
	s := *o.Selection
	return &plan{
		selection: &s, merging: o.Merge, overwriting: o.Overwrite, partial: o.Partial, preview: o.Preview, run: rand.Uint64(),
		writes: selected{selection: &s, tenure: ^uint64(0)}, drafts: seenDrafts{}, restores: map[place]bool{},
		work: newWorkFilter(o), lifetimes: newLifetimes(&s), replacing: o.Fields, copying: o.Into != "",
		coverage: coverage{removed: map[shard.GroupID]int64{}, spared: map[shard.GroupID][]history.Position{}},
		inRange:  newRangeCounts(&s),
		returns:  returns{keys: map[keyName]*returnedKey{}, counters: map[keyName]*returnedKey{}},
	}
}

// visit is one write on its way through the plan.
type visit struct {
	*history.Write
	group       shard.GroupID // 0: a plain one
	selected    bool
	skipped     bool             // as work
	included    bool             // only its shape selects it
	taken       bool             // the undo takes it back
	mark        undomark.Mark    // for the present key
	gains       bool             // a selected change does more than remove
	earliest    history.Position // see earliestListed
	description *Write
	handling    *handling // nil until a rule needs it
	shape       shapeID   // 0 for the write of an undo
	event       *event    // of the last key
}

// described returns the description of the write, which most writes never need.
func (v *visit) described() *Write {
	if v.description == nil {
		v.description = describe(v.Write, v.group)
	}
	return v.description
}

// commands returns the commands of a transaction, or else the only one.
func (v *visit) commands() [][][]byte {
	if _, commands, ok := kv.ReadTransaction(v.Args()); ok {
		return commands
	}
	return [][][]byte{v.Args()}
}

// eventOf returns the write as an event of a key.
func (v *visit) eventOf(key []byte) *event {
	if at := (moment{v.Tenure(key), v.Position}); v.event == nil || v.event.moment != at {
		v.event = &event{moment: at, shape: v.shape}
	}
	return v.event
}

// byClient reports whether somebody has asked for the write. Expiry and eviction are no conflict, and only their kinds select them.
func (v *visit) byClient() bool { return v.Cause != history.Expiry && v.Cause != history.Eviction }

// undoes reports whether an undo has made this write, to take back the one at SLOT.N.
func (v *visit) undoes(slot string) bool { return v.mark.Lists(undomark.Restore, slot) }

// isUndo reports whether the write restores or merges the present key.
func (v *visit) isUndo() bool {
	return v.mark.Kind == undomark.Restore || v.mark.Kind == undomark.Merge
}

// earliestListed returns the earliest write that the mark lists.
func (v *visit) earliestListed() history.Position {
	if v.earliest != (history.Position{}) {
		return v.earliest
	}
	for i, write := range v.mark.Writes {
		if p, _ := history.ParsePosition(write); i == 0 || p.Compare(v.earliest) < 0 {
			v.earliest = p
		}
	}
	return v.earliest
}

// visit takes the next write of a group. The groups may come in any order.
func (p *plan) visit(group shard.GroupID, w *history.Write) {
	v := &visit{Write: w, group: group}
	if w.Cause == history.ShardMove {
		p.noteArrivals(v)
		return
	}
	selecting := p.ends == nil
	mark := w.Mark()
	if mark.Kind == "" {
		v.shape = shapeOf(v)
	}
	hasWrite := p.selection.HasWrite(w)
	mayInclude := v.hasShape(p.work.include) && p.anyConnection().HasWrite(w)
	v.selected = (v.byClient() || len(p.selection.Kinds) > 0) && (hasWrite || mayInclude) && (selecting || w.Origin.Slot <= p.ends[group])
	if selecting && v.selected {
		defer p.lifetimes.follow(v, p.selection, p.work.skip) // an expiry needs what precedes it
	}
	if selecting {
		defer p.inRange.add(v)
	}
	if !v.selected && p.writes.count == 0 {
		return
	}
	if mark.Kind == "" {
		p.err = cmp.Or(p.err, p.skipWork(v, selecting))
	}
	if mark.Kind != "" || len(p.drafts) > 0 {
		p.drafts.note(w)
	}
	p.noteReturns(v, mark)
	if mark.Kind == undomark.Restore && p.shown {
		p.restores[place{group, w.Origin.String()}] = true
	}
	switch {
	case mark.Kind == "" || !v.selected:
	case p.admitsUndo():
		mark = undomark.Mark{}
		v.gains = true // even if it only removes, it has taken back a write that did more
	default:
		v.selected = false
		if selecting {
			p.leaveOutUndo(v, mark)
		}
	}
	v.mark = mark
	matters := p.definitions.visit(v, p, selecting)
	var changed, kept []*entry
	ofKind := v.selected && hasWrite && p.selection.HasKind(w)
	v.included = v.selected && !ofKind && mayInclude && v.destroys()
	selected, touches := ofKind || v.included, false
	for c := range w.OfKeys(p.selection) {
		if history.IsUndoHelper(c.Key) {
			continue
		}
		v.mark = mark.Of(c.Key)
		if selected && selecting {
			p.add(v, &c)
			p.coverage.count(v, &c)
		}
		e := p.keys[c.DB][string(c.Key)]
		if e == nil {
			continue
		}
		p.err = cmp.Or(p.err, p.observe(v, e, &c, selected))
		touches = true
		if selected && !e.earlier.covers(v.eventOf(c.Key)) {
			changed = append(changed, e)
		} else if selected {
			kept = append(kept, e)
		}
		e.divides = e.divides && v.mark.Kind == ""
	}
	p.noteTransient(v, mark)
	if !selected {
		p.derivations.noteTakings(v, mark)
	}
	if touches && !selected && v.byClient() && p.overwriting && !p.shown {
		p.err = cmp.Or(p.err, p.noteJoint(v))
	}
	if !v.selected || !selecting {
		return
	}
	p.noteOthers(v)
	p.noteSpared(v, selected)
	if v.gains && len(changed)+len(kept) > 0 {
		for _, e := range kept {
			e.divides = e.divides || len(changed) > 0
		}
		outside, cut := p.leftOut(v)
		tie(append(changed, kept...), outside)
		p.derivations.note(v, changed)
		if cut {
			p.markCut(changed)
		}
	} else if len(changed) > 0 && p.gainsOutside(v) {
		p.markCut(changed)
	}
	p.err = cmp.Or(p.err, p.noteUnselected(v))
	if !v.gains && len(changed) > 1 && isSweep(w) {
		p.sweeps = append(p.sweeps, changed)
	}
	v.taken = matters || len(changed) > 0
	if v.taken {
		p.writes.add(v.described(), w.Session)
	}
}

// anyConnection returns the selection without Deleters.
func (p *plan) anyConnection() *history.Selection {
	s := *p.selection
	s.Deleters = false
	return &s
}

// markCut records the selected keys of a write that has others too.
func (p *plan) markCut(changed []*entry) {
	p.cutWrites++
	for _, e := range changed {
		e.cut = true
	}
}

// leftOut returns the changes of a write to existing keys that the selection does not have. cut means that it lacks any key of the write.
func (p *plan) leftOut(v *visit) (changes []history.Change, cut bool) {
	if !p.filtersKeys() {
		return nil, false
	}
	for c := range v.Changes() {
		if p.selection.HasKey(c.DB, c.Key) || history.IsUndoHelper(c.Key) {
			continue
		}
		cut = true
		if c.Before.Exists() {
			changes = append(changes, c)
		}
	}
	return changes, cut
}

// gainsOutside reports whether a write has done more than remove in a key that the selection does not have.
func (p *plan) gainsOutside(v *visit) bool {
	if !v.byClient() || !p.filtersKeys() {
		return false
	}
	for c := range v.Changes() {
		if !c.After.Exists() || p.selection.HasKey(c.DB, c.Key) || history.IsUndoHelper(c.Key) {
			continue
		}
		if edit, err := editOf(&c); err != nil || edit.gained {
			return true
		}
	}
	return false
}

// noteArrivals records the keys of the plan that a shard move brings.
func (p *plan) noteArrivals(v *visit) {
	if p.writes.count == 0 {
		return
	}
	for c := range v.OfKeys(p.selection) {
		if e := p.keys[c.DB][string(c.Key)]; e != nil && c.After.Exists() {
			e.arrival = later(e.arrival, &event{moment: v.eventOf(c.Key).moment, Write: &Write{Group: v.group}})
		}
	}
}

// add records the change of a selected write, unless its key has an earlier one. Of several expiries or evictions of a
// whole key, the last one counts, unless a merge returns them all. So it does of several flushes of a key that no merge takes.
// An expiry also stands for the writes that have only caused it, so it has the same undo with or without them.
func (p *plan) add(v *visit, c *history.Change) {
	at, e := v.eventOf(c.Key), p.keys[c.DB][string(c.Key)]
	again := e != nil && !e.after.Exists() && !c.After.Exists() && (e.revived && !v.byClient() || p.seeksOnlyFlushes() && !isMergeable(e.before))
	mergesBoth := again && p.merging && e.lost != nil && e.lostType == c.Before.Type()
	hidesLoss := again && e.life.hadNone() && p.lifetimes.of(v, c).bounded // a rightful expiry of a new key
	caused := e != nil && e.hasOnlyCaused(v, c)
	if caused || again && !mergesBoth && !hidesLoss {
		e.removedAgain = e.removedAgain || !caused
		if at.before(e.first.moment) {
			return
		}
		e.observations = observations{}
	} else if e != nil && !at.before(e.first.moment) {
		return
	}
	if e == nil {
		e = &entry{key: string(c.Key), db: uint8(c.DB), shard: shard.Of(c.Key), run: p.run}
		if p.keys[c.DB] == nil {
			p.keys[c.DB] = map[string]*entry{}
		}
		p.keys[c.DB][e.key] = e
		p.shards[e.shard] = true
	}
	at.Write = v.described()
	e.first = at
	e.before = c.Before
	e.revived = !v.byClient()
	e.life = p.lifetimes.of(v, c)
	p.writes.tenure = min(p.writes.tenure, at.tenure)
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

// noteCut tells of the writes that the selected keys divide.
func (p *plan) noteCut() {
	if p.cutWrites > 0 {
		p.note(Note, "the selection leaves out other keys of %s, so the undo takes back only a part", cli.Count(p.cutWrites, "write"))
	}
}

// noteOthers lists the changes of a selected write that no undo takes back.
func (p *plan) noteOthers(v *visit) {
	if len(v.Others) > 0 && !p.namesKeys() && len(p.selection.Kinds) == 0 {
		p.note(NeverUndone, "the change of %s in %v", strings.Join(v.Others, " and "), v.described())
	}
}

func (p *plan) note(kind Kind, format string, args ...any) {
	p.notes = append(p.notes, Finding{Kind: kind, Text: fmt.Sprintf(format, args...), Reason: format})
}

// namesKeys reports whether the selection asks for certain keys, and so for nothing else.
func (p *plan) namesKeys() bool { return len(p.selection.Keys)+len(p.selection.Prefixes) > 0 }

// seeksOnlyFlushes reports whether the selection has no other kind of write.
func (p *plan) seeksOnlyFlushes() bool {
	return slices.Equal(p.selection.Kinds, []history.Kind{history.KindFlush})
}

// filtersKeys reports whether the selection may leave out some keys of a write.
func (p *plan) filtersKeys() bool { return p.namesKeys() || len(p.selection.DBs) > 0 }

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
		e.observations = observations{}
	}
	p.joints = nil
	clear(p.derivations.taken)
}

// sorted returns the entries in the order of their writes. Keys that free memory come first, so that a full group has
// room for the others. Neighbours share a database and a shard, and so a transaction. The keys of a unit follow its first one.
func (p *plan) sorted() []*entry {
	var leaders []*entry
	for e := range p.each {
		if e.unit != nil {
			e.unit = e.unit.root()
			e.unit.members = append(e.unit.members, e)
		}
		if e.unit == nil || len(e.unit.members) == 1 {
			leaders = append(leaders, e)
		}
	}
	type bucket struct {
		early bool
		db    uint8
		shard shard.ID
	}
	buckets := map[bucket][]*entry{} // one sort of all entries would mostly wait for memory
	for _, e := range leaders {
		run := []*entry{e}
		if e.unit != nil {
			run = e.unit.members
			slices.SortFunc(run, compareNames)
		}
		markEarly(run)
		b := bucket{run[0].early, run[0].db, run[0].shard}
		buckets[b] = append(buckets[b], run[0])
	}
	order := slices.SortedFunc(maps.Keys(buckets), func(a, b bucket) int { return cmp.Or(cmp.Compare(a.db, b.db), cmp.Compare(a.shard, b.shard)) })
	all := make([]*entry, 0, len(leaders))
	for _, early := range []bool{true, false} {
		for _, b := range order {
			if b.early == early {
				slices.SortFunc(buckets[b], compareNames)
				all = appendRuns(all, buckets[b])
			}
		}
	}
	return all
}

func compareNames(x, y *entry) int {
	return cmp.Or(cmp.Compare(x.db, y.db), strings.Compare(x.key, y.key))
}

// markEarly marks the entries of a run that frees memory.
func markEarly(run []*entry) {
	var growth int64
	for _, e := range run {
		bytes, _ := e.growth(0)
		growth += bytes
	}
	for _, e := range run {
		e.early = growth < 0
	}
}

// appendRuns appends independent entries, and the members of the units that other entries lead.
func appendRuns(all, leaders []*entry) []*entry {
	for _, e := range leaders {
		if e.unit == nil {
			all = append(all, e)
		} else {
			all = append(all, e.unit.members...)
		}
	}
	return all
}

// dropSettled forgets the entries that this run has written and need not review, and returns the unsettled ones. So their former
// values make room for the copies that a further reading of the log brings.
func (p *plan) dropSettled(entries []*entry) []*entry {
	return slices.DeleteFunc(entries, func(e *entry) bool {
		if e.settled && !e.reviewed {
			delete(p.keys[e.db], e.key)
		}
		return e.settled
	})
}
