package program

import (
	"math"

	"diskv/internal/ordered"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Edit changes a copy of a set for one command. After an error its result is useless.
type Edit struct {
	set    *Set
	level  release.Level
	budget *work.Budget
	group  shard.GroupID // 0: the group does not share its programs
	date   int64
}

// Edit begins an edit at a feature level. A budget pays for it.
func (p *Set) Edit(level release.Level, budget *work.Budget) *Edit {
	return &Edit{set: p.clone(), level: level, budget: budget}
}

// Share makes the edit enter its changes into the ledger, as those of a group at a date in ms.
func (e *Edit) Share(group shard.GroupID, date int64) { e.group, e.date = group, date }

// Result returns the changed set.
func (e *Edit) Result() *Set { return e.set }

// Room bounds the scripts of a kind.
type Room struct {
	weight, memory int64
	takesAny       bool // the newest script stays even if it exceeds memory
}

// RoomFor returns the room of a kind under a memory limit; 0 means no limit. full means that the state has reached it.
func RoomFor(level release.Level, kind Kind, limit int64, full bool) Room {
	if level < release.LightScripts {
		return roomByWeight(level, kind, limit, full)
	}
	room := Room{weight: maxWeight(level, kind), memory: math.MaxInt64}
	switch {
	case kind == Loaded && limit != 0:
		room.memory = max(limit/scriptShare, freeMemory)
		room.takesAny = true
	case kind == Evaluated && full:
		room.memory = freeMemory
	case kind == Evaluated && limit != 0:
		room.memory = freeMemory + limit/scriptShare
	}
	return room
}

// Fits reports whether a script alone fits.
func (r Room) Fits(s *script.Script) bool {
	return int64(s.Weight) <= r.weight && (r.takesAny || memoryOf(s) <= r.memory)
}

// beside returns the room that holds when a script joins those of a kind. After a reduction of the room, it shrinks little by little.
func (r Room) beside(p *Set, s *script.Script, kind Kind) Room {
	r.weight = max(r.weight, p.weight[kind]-int64(s.Weight))
	r.memory = max(r.memory, p.memory[kind]-memoryOf(s), memoryOf(s))
	return r
}

// exceeds reports whether the scripts of a kind need more than their room.
func (p *Set) exceeds(kind Kind, r Room) bool {
	return p.weight[kind] > r.weight || p.memory[kind] > r.memory
}

// KeepsLoaded reports whether another SCRIPT LOAD of a script can be left out. It would make a script of EVAL a loaded one, and a
// loaded one the last to be evicted.
func (p *Set) KeepsLoaded(sha string, r Room) bool {
	k, known := p.script(sha)
	return known && k.kind == Loaded && !p.Crowded(Loaded, r)
}

// AddScript stores a script, and evicts others of its kind until they fit into their room.
func (e *Edit) AddScript(s *script.Script, kind Kind, room Room) {
	e.budget.Keep(s.Memory)
	room = e.set.store(s, kind, room, e.level)
	if kind == Loaded { // also a known script, which another group may have evicted
		e.record(ledgerEntry{kind: scriptLoaded, name: s.SHA})
	}
	for e.set.exceeds(kind, room) && e.budget.Spend(work.Key) {
		e.set.evictBeside(s.SHA)
	}
}

// FlushScripts removes all scripts.
func (e *Edit) FlushScripts() {
	e.set.flushScripts()
	e.record(ledgerEntry{kind: scriptsFlushed})
}

// FlushLibraries removes all libraries.
func (e *Edit) FlushLibraries() {
	e.set.flushLibraries()
	e.record(ledgerEntry{kind: librariesFlushed})
}

// Load adds a library. The error is a reply.
func (e *Edit) Load(l *script.Library, replace bool) error {
	if !replace && e.set.Library(l.Name) != nil && !e.set.repeats(loadOf(l)) {
		return resp.ErrorReply("ERR Library '" + l.Name + "' already exists")
	}
	return e.Restore([]*script.Library{l}, Replace)
}

// Delete removes a library. The error is a reply.
func (e *Edit) Delete(name string) error {
	deletion := ledgerEntry{kind: libraryDeleted, name: name}
	known := e.set.ledger.find(libraryLoaded, name) // it may be dormant
	removed := e.remove(name)
	if !removed && (known == nil || known.library == nil) && !e.set.repeats(deletion) {
		return resp.ErrorReply("ERR Library not found")
	}
	e.record(deletion)
	return nil
}

// Policy is the treatment of the present libraries in FUNCTION RESTORE.
type Policy int

// The policies.
const (
	Append Policy = iota
	Flush
	Replace
)

// Restore adds libraries. The error is a reply.
func (e *Edit) Restore(libraries []*script.Library, policy Policy) error {
	var changes []ledgerEntry
	if policy == Flush {
		e.set.flushLibraries()
		changes = append(changes, ledgerEntry{kind: librariesFlushed})
	}
	for _, l := range libraries {
		if policy == Replace || e.set.repeats(loadOf(l)) {
			e.remove(l.Name)
		}
		changes = append(changes, loadOf(l))
	}
	for _, l := range libraries {
		if err := e.set.addLibrary(l, e.level); err != nil {
			return err
		}
	}
	e.record(changes...)
	return nil
}

// remove removes a library and reports whether it existed.
func (e *Edit) remove(name string) bool {
	l := e.set.Library(name)
	if l != nil && e.budget.Spend(work.Again*len(l.Functions)) {
		e.set.removeLibrary(l)
	}
	return l != nil
}

// record enters changes into the ledger, if the group shares its programs.
func (e *Edit) record(changes ...ledgerEntry) {
	if e.group == 0 {
		return
	}
	p := e.set
	date := max(e.date, p.ledger.clock+1, inherited.date+1)
	at, visited := stamp{min(date, maxStampDate), e.group}, 0
	for _, c := range changes {
		c.stamp = at
		visited += p.ledger.add(c)
	}
	visited += p.ledger.trim()
	if p.ledger.count[libraryLoaded] != ordered.Of(p.libraries).Len() {
		visited += p.installLibraries() // a dormant library may fit now
	}
	e.budget.Spend(work.Again * visited)
}
