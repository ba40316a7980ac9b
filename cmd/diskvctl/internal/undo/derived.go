package undo

import (
	"bytes"
	"hash/maphash"
	"maps"
	"slices"
	"strconv"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
	"diskv/kv"
)

// After COPY a b and DEL a, the key b has the only copy, although no write has changed both keys. After RENAME a b and
// APPEND b, it has the only copy, although the contents differ. So the plan records from which keys each selected write
// may have derived a value. A key with such a value joins the unit of each origin that has lost its own, and stays if that stays.

// flow is a command or a script that may have carried data from some keys to others.
type flow struct {
	at       moment
	names    []uint64 // hashes of the keys that it may have read, in any database
	targets  []*entry
	scripted bool
}

// derivations has the flows of the selected writes.
type derivations struct {
	byName map[uint64][]*flow // by the keys that they may have read
	// unselected has the keys outside the selection that a flow may have read, and that a selected write has changed.
	unselected map[keyName]*entry
	// ofUnselected has the keys that may have the lost values of those. It is nil before the plan.
	ofUnselected *descent
	// taken has the origins that have lost their values after the selected writes.
	taken map[keyName]*takenOrigin
}

func hashName(name []byte) uint64 { return maphash.Bytes(contentSeed, name) }

func (d *derivations) add(f *flow) {
	if len(f.names) == 0 || len(f.targets) == 0 {
		return
	}
	if d.byName == nil {
		d.byName = map[uint64][]*flow{}
		d.unselected = map[keyName]*entry{}
		d.taken = map[keyName]*takenOrigin{}
	}
	slices.Sort(f.names)
	for _, name := range slices.Compact(f.names) {
		d.byName[name] = append(d.byName[name], f)
	}
	f.names = nil
}

// from returns the flows that may have read a key.
func (d *derivations) from(e *entry) []*flow { return d.byName[maphash.String(contentSeed, e.key)] }

// note records the flows of a selected write that has changed some keys. In a transaction, data flows only within a command.
func (d *derivations) note(v *visit, changed []*entry) {
	targets := slices.DeleteFunc(slices.Clone(changed), func(e *entry) bool { return !e.after.Exists() })
	if len(targets) == 0 {
		return
	}
	at := targets[0].selected.moment
	var named map[string][]*entry
	script := &flow{at: at, targets: targets, scripted: true}
	for _, args := range v.commands() {
		if isScript(args) {
			script.names = append(script.names, namesInScript(args)...)
			continue
		}
		if hasName(args, "SWAPDB") {
			for _, e := range targets {
				d.add(&flow{at: at, names: []uint64{hashName([]byte(e.key))}, targets: []*entry{e}})
			}
			continue
		}
		read, written := keysOfFlow(args)
		if len(read) == 0 {
			continue
		}
		if named == nil {
			named = groupByKey(targets)
		}
		f := &flow{at: at, names: read}
		for _, key := range written {
			f.targets = append(f.targets, named[string(key)]...)
		}
		if len(f.targets) == 0 { // a later command of the transaction has moved the value on
			f.targets = targets
		}
		d.add(f)
	}
	if len(script.names) > 0 {
		for _, e := range changed {
			script.names = append(script.names, hashName([]byte(e.key)))
		}
		d.add(script)
	}
}

// noteUnselected records the changes of a selected write to the origins that the selection of keys leaves out.
func (p *plan) noteUnselected(v *visit) error {
	d := &p.derivations
	if len(d.byName) == 0 || !p.filtersKeys() {
		return nil
	}
	for c := range v.Changes() {
		if p.selection.HasKey(c.DB, c.Key) || d.byName[hashName(c.Key)] == nil {
			continue
		}
		edit, err := editOf(&c)
		if err != nil {
			return err
		}
		name := keyName{c.DB, string(c.Key)}
		e := d.unselected[name]
		if e == nil {
			e = &entry{key: name.name, db: uint8(c.DB), before: c.Before}
			d.unselected[name] = e
		}
		e.after = c.After
		e.selected = v.eventOf(c.Key)
		e.shrank = e.shrank || edit.vanished || edit.shrank()
	}
	return nil
}

func groupByKey(entries []*entry) map[string][]*entry {
	groups := map[string][]*entry{}
	for _, e := range entries {
		groups[e.key] = append(groups[e.key], e)
	}
	return groups
}

// namesInScript returns hashes of all that may name a key in the call of a script: its arguments, and the strings in its text.
func namesInScript(args [][]byte) (names []uint64) {
	for _, arg := range args[1:] {
		names = append(names, hashName(arg))
	}
	if len(args) > 1 {
		for text := range bytes.FieldsFuncSeq(args[1], func(r rune) bool { return r == '\'' || r == '"' }) {
			names = append(names, hashName(text))
		}
	}
	return names
}

// keysOfFlow returns hashes of the keys that a command reads for other keys, and the keys that it may write.
func keysOfFlow(args [][]byte) (read []uint64, written [][]byte) {
	if len(args) == 0 {
		return nil, nil
	}
	spec, known := kv.Find(args)
	if !known || !spec.IsWrite() {
		return nil, nil
	}
	keys := spec.Keys(args)
	if len(keys) == 1 && hasName(args, "MOVE") {
		return []uint64{hashName(keys[0])}, keys
	}
	if len(keys) < 2 {
		return nil, nil
	}
	for i, key := range keys {
		flags := spec.KeyFlags(args, i)
		if slices.Contains(flags, "access") {
			read = append(read, hashName(key))
		}
		if slices.Contains(flags, "insert") || slices.Contains(flags, "update") {
			written = append(written, key)
		}
	}
	return read, written
}

// carriesLoss reports whether a flow may have read a value that a key has lost.
func (f *flow) carriesLoss(source *entry) bool {
	if source.selected == nil || source.selected.before(f.at) {
		return false
	}
	return !f.transfers(source)
}

// transfers reports whether the flow is a script that has only changed a number or added elements in a key.
func (f *flow) transfers(source *entry) bool {
	unselected := source.first == nil
	return f.scripted && source.isRecounted() && (unselected || slices.Contains(f.targets, source))
}

// isRecounted reports whether the selected writes have left the key with all its elements, or with another number.
func (e *entry) isRecounted() bool {
	if e.shrank || !e.before.Exists() || !e.after.Exists() {
		return false
	}
	return mergeable(e.before.Type()) || isNumber(e.before) && isNumber(e.after)
}

func isNumber(v kv.Value) bool {
	const longest = 64
	if v.Type() != kv.TypeString || v.Bytes() > longest {
		return false
	}
	item, err := v.Load()
	if err != nil {
		return false
	}
	_, err = strconv.ParseFloat(string(item.Value), 64)
	return err == nil
}

// lossFlows returns the flows that may have read a value which the selected writes have taken from a key.
func (d *derivations) lossFlows(e *entry) ([]*flow, error) {
	flows := slices.DeleteFunc(slices.Clone(d.from(e)), func(f *flow) bool { return !f.carriesLoss(e) })
	if len(flows) == 0 {
		return nil, nil
	}
	lost, err := contentOnlyIn(e.before, e.after, int(e.db), []byte(e.key))
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	return flows, nil
}

// descent has the keys that may have a value which some origins have lost.
type descent struct {
	*derivations
	origin  map[*entry]*entry  // for each such key, one of its origins
	origins map[*flow][]*entry // the origins that a flow has read
	carried map[*flow][]*entry // the other keys from which it may have got their values
	feeds   map[*entry][]*flow // the flows that have written a key
}

func (d *derivations) newDescent() *descent {
	return &descent{
		derivations: d, origin: map[*entry]*entry{}, origins: map[*flow][]*entry{}, carried: map[*flow][]*entry{}, feeds: map[*entry][]*flow{},
	}
}

// follow adds the keys that may have the lost value of an origin.
func (d *descent) follow(origin *entry) error {
	flows, err := d.lossFlows(origin)
	if err != nil {
		return origin.unreadable(err)
	}
	d.followFlows(origin, flows)
	return nil
}

// followFlows adds the keys to which some flows may have carried the value of an origin.
func (d *descent) followFlows(origin *entry, flows []*flow) {
	var open []*flow
	reach := func(f *flow, by map[*flow][]*entry, e *entry) {
		if len(d.origins[f])+len(d.carried[f]) == 0 {
			open = append(open, f)
		}
		by[f] = append(by[f], e)
	}
	for _, f := range flows {
		reach(f, d.origins, origin)
	}
	for ; len(open) > 0; open = open[1:] {
		f := open[0]
		for _, e := range f.targets {
			d.feeds[e] = append(d.feeds[e], f)
			if d.origin[e] != nil {
				continue
			}
			d.origin[e] = origin
			for _, next := range d.from(e) {
				if next != f && !next.at.before(e.first.moment) {
					reach(next, d.carried, e)
				}
			}
		}
	}
}

// followUnselected finds the keys that may have the lost values of keys outside the selection.
func (d *derivations) followUnselected() error {
	d.ofUnselected = d.newDescent()
	for _, e := range d.unselected {
		if err := d.ofUnselected.follow(e); err != nil {
			return err
		}
	}
	return nil
}

// requireOrigins lets no key return that may have the lost value of a key or a write outside the selection.
func (p *plan) requireOrigins(g *graph, entries []*entry) error {
	d := &p.derivations
	if d.ofUnselected == nil {
		return nil
	}
	ofTaken, err := p.followTakings()
	if err != nil {
		return err
	}
	hold := func(e *entry, reason needs.Reason, waivedBy needs.Flags, why remark) {
		c := g.condition(reason, waivedBy, because(why))
		c.fail()
		c.guard(e)
	}
	for _, e := range entries {
		unselected, err := d.ofUnselected.originAtRisk(e)
		if err != nil {
			return err
		}
		if unselected != nil {
			hold(e, needs.Unselected, 0, derivedFrom(unselected, "is not selected: select both keys"))
		}
		taken, err := ofTaken.originAtRisk(e)
		if err != nil {
			return err
		}
		if taken != nil {
			hold(e, needs.Orphan, needs.Overwrite, orphanOf(taken))
		}
	}
	return nil
}

// requireAncestors lets a key of a run lose a derived value only if the origins in its unit get theirs back.
func (g *graph) requireAncestors(run []*entry, d *descent) error {
	for _, e := range run[0].unit.members {
		if err := d.follow(e); err != nil {
			return err
		}
	}
	explain := func(origin *entry) remark { return derivedFrom(origin, "does not get its former value back") }
	values, flows := map[*entry]condition{}, map[*flow]condition{}
	for e := range d.feeds {
		values[e] = g.condition(needs.Derived, 0, explain)
	}
	for _, e := range slices.SortedFunc(maps.Keys(values), compareNames) {
		for _, f := range d.feeds[e] {
			if _, known := flows[f]; !known {
				flows[f] = g.link()
				for _, origin := range d.origins[f] {
					flows[f].needsWhole(origin)
				}
				for _, carrier := range d.carried[f] {
					flows[f].needs(values[carrier].node)
				}
			}
			values[e].needs(flows[f].node)
		}
	}
	for _, e := range run {
		origin, err := d.originAtRisk(e)
		if err != nil {
			return err
		}
		if origin != nil {
			values[e].guard(e)
		}
	}
	return nil
}

// derivedFrom returns the text of the conflict of a key whose origin stays for some reason.
func derivedFrom(origin *entry, reason string) remark {
	return say("it may have the only copy of a moved value, because a selected write has derived it from %v, which "+reason+"; "+adviceCopies, origin)
}

// tieDerived puts each key whose undo would remove a derived value into the unit of its origins. So it also stays if an origin
// becomes a conflict during the undo.
func (u *Undo) tieDerived() error {
	if len(u.plan.derivations.byName) == 0 {
		return nil
	}
	if err := u.plan.derivations.followUnselected(); err != nil {
		return err
	}
	d := u.plan.derivations.newDescent()
	for e := range u.plan.each {
		if err := d.follow(e); err != nil {
			return err
		}
	}
	tied := map[*flow]*entry{}
	for e := range d.origin {
		st, err := e.standing()
		if err != nil {
			return err
		}
		keepsValue := e.changesSince(&st).first != nil && !u.Overwrite
		if e.now.Exists() && !keepsValue {
			d.tieToOrigins(e, tied, u.view.sharded())
		}
	}
	return nil
}

// tieToOrigins joins a key to its origins. tied has, for each flow, a key that is already joined to the origins of that flow.
func (d *descent) tieToOrigins(e *entry, tied map[*flow]*entry, sharded bool) {
	join := func(other *entry) {
		if other != e && (!sharded || other.shard == e.shard) {
			tie([]*entry{e, other}, nil)
			e.derived = true
		}
	}
	seen := map[*entry]bool{e: true}
	for open := slices.Clone(d.feeds[e]); len(open) > 0; open = open[1:] {
		f := open[0]
		if other := tied[f]; other != nil {
			join(other)
			continue
		}
		tied[f] = e
		for _, origin := range d.origins[f] {
			join(origin)
		}
		for _, carrier := range d.carried[f] {
			if !seen[carrier] {
				seen[carrier] = true
				open = append(open, d.feeds[carrier]...)
			}
		}
	}
}

// originAtRisk returns the origin whose lost value the undo of a key may remove, or nil.
func (d *descent) originAtRisk(e *entry) (*entry, error) {
	if d.origin[e] == nil || !e.mayDropValues() {
		return nil, nil
	}
	removed, err := contentOnlyIn(e.now, e.before, int(e.db), []byte(e.key))
	if err != nil || len(removed) == 0 {
		return nil, err
	}
	return d.origin[e], nil
}
