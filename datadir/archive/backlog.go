package archive

import (
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// backlog holds the applied entries that the archive may lack.
//
// Invariants:
//  1. the entries are consecutive from floor.Slot+1 on
//  2. archived <= floor.Slot, and the slots between them are lost to this member since lostAt
//  3. bytes <= limit, unless there is only one entry
type backlog struct {
	archived     paxos.Slot
	floor        replica.Position
	lostAt       time.Time
	entries      []waiting
	bytes, limit int64
}

type waiting struct {
	Entry
	since time.Time
}

func (e *Entry) cost() int64 { return int64(len(e.Value)) + 128 }

func (b *backlog) last() paxos.Slot { return b.floor.Slot + paxos.Slot(len(b.entries)) }

// oldest returns the time since which the archive lacks a slot, or zero.
func (b *backlog) oldest() time.Time {
	switch {
	case b.archived < b.floor.Slot:
		return b.lostAt
	case len(b.entries) > 0:
		return b.entries[0].since
	}
	return time.Time{}
}

// add appends an entry. At the limit it drops the oldest ones.
func (b *backlog) add(e Entry) {
	b.reach(replica.Position{Slot: e.Slot - 1})
	b.entries, b.bytes = append(b.entries, waiting{e, time.Now()}), b.bytes+e.cost()
	for b.bytes > b.limit && len(b.entries) > 1 {
		b.lostAt = b.oldest()
		b.dropFirst()
	}
}

// reach starts again at p, if a snapshot has moved the state there.
func (b *backlog) reach(p replica.Position) {
	if p.Slot == b.last() {
		return
	}
	if b.lostAt = b.oldest(); b.lostAt.IsZero() {
		b.lostAt = time.Now()
	}
	b.archived, b.floor, b.entries, b.bytes = min(b.archived, p.Slot), p, nil, 0
}

func (b *backlog) dropFirst() {
	b.floor, b.bytes = b.entries[0].After, b.bytes-b.entries[0].cost()
	b.entries[0] = waiting{}
	b.entries = b.entries[1:]
}

// release drops the entries up to a slot, because the archive needs them no longer.
func (b *backlog) release(through paxos.Slot) {
	b.archived = max(b.archived, min(through, b.last()))
	for b.floor.Slot < b.archived {
		b.dropFirst()
	}
}

// position returns the position of a slot, or that of another slot if it is not known.
func (b *backlog) position(s paxos.Slot) replica.Position {
	if s <= b.floor.Slot || s > b.last() {
		return b.floor
	}
	return b.entries[s-b.floor.Slot-1].After
}

// front returns the oldest entries, until they reach a size.
func (b *backlog) front(size int64) (entries []Entry) {
	for i := 0; i < len(b.entries) && size > 0; i++ {
		entries, size = append(entries, b.entries[i].Entry), size-b.entries[i].cost()
	}
	return entries
}
