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
	archived paxos.Slot
	floor    replica.Position
	lostAt   time.Time
	count    int
	// blocks has the entries by slot/blockSlots. The growth of one slice would stall the event loop.
	blocks       map[paxos.Slot]*[blockSlots]waiting
	bytes, limit int64
}

const blockSlots = 256

type waiting struct {
	Entry
	since time.Time
}

// entryOverhead is the cost of an entry beside its value, in bytes.
const entryOverhead = 128

func (e *Entry) cost() int64 { return int64(len(e.Value)) + entryOverhead }

func (b *backlog) last() paxos.Slot { return b.floor.Slot + paxos.Slot(b.count) }

func (b *backlog) at(s paxos.Slot) *waiting { return &b.blocks[s/blockSlots][s%blockSlots] }

// oldest returns the time since which the archive lacks a slot, or zero.
func (b *backlog) oldest() time.Time {
	switch {
	case b.archived < b.floor.Slot:
		return b.lostAt
	case b.count > 0:
		return b.at(b.floor.Slot + 1).since
	}
	return time.Time{}
}

// add appends an entry. At the limit it drops the oldest ones.
func (b *backlog) add(e Entry) {
	b.reach(replica.Position{Slot: e.Slot - 1})
	if b.blocks == nil {
		b.blocks = make(map[paxos.Slot]*[blockSlots]waiting)
	}
	if b.blocks[e.Slot/blockSlots] == nil {
		b.blocks[e.Slot/blockSlots] = new([blockSlots]waiting)
	}
	*b.at(e.Slot), b.count, b.bytes = waiting{e, time.Now()}, b.count+1, b.bytes+e.cost()
	for b.bytes > b.limit && b.count > 1 {
		b.lostAt = b.oldest()
		b.dropFirst()
	}
}

// reach starts again at p, if a snapshot has moved or replaced the state.
func (b *backlog) reach(p replica.Position) {
	if p.Slot == b.last() && !p.Contradicts(b.position(p.Slot)) {
		return
	}
	b.lostAt = b.oldest()
	if b.lostAt.IsZero() {
		b.lostAt = time.Now()
	}
	b.archived = min(b.archived, p.Slot)
	b.floor = p
	b.blocks = nil
	b.count = 0
	b.bytes = 0
}

func (b *backlog) dropFirst() {
	first := b.at(b.floor.Slot + 1)
	b.floor, b.count, b.bytes = first.After, b.count-1, b.bytes-first.cost()
	*first = (waiting{})
	if b.floor.Slot%blockSlots == blockSlots-1 {
		delete(b.blocks, b.floor.Slot/blockSlots)
	}
}

// release drops the entries up to a slot, because the archive needs them no longer.
func (b *backlog) release(through paxos.Slot) {
	b.archived = max(b.archived, min(through, b.last()))
	for b.floor.Slot < b.archived {
		b.dropFirst()
	}
}

// position returns the position of a slot, or that of another slot if it is not known.
func (b *backlog) position(s paxos.Slot) replica.Position { return b.entry(s).After }

// entry returns the entry of a slot. For a slot that is not held, it has only the position of the floor.
func (b *backlog) entry(s paxos.Slot) Entry {
	if s <= b.floor.Slot || s > b.last() {
		return Entry{After: b.floor}
	}
	return b.at(s).Entry
}

// front returns the oldest entries, until they reach a size. The entries before the first batch
// of a group have no date, and get a segment of their own.
func (b *backlog) front(size int64) (entries []Entry) {
	for s := b.floor.Slot + 1; s <= b.last() && size > 0; s++ {
		if len(entries) > 0 && entries[0].After.Date == 0 && b.at(s).After.Date != 0 {
			break
		}
		entries, size = append(entries, b.at(s).Entry), size-b.at(s).cost()
	}
	return entries
}
