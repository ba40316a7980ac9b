package paxos

import (
	"fmt"
	"slices"
)

// window is the part of a replica's log in memory. It holds every accepted
// entry that is not applied yet. Before these, it keeps as many applied entries
// as the budget allows, for members that lag a little.
//
// Invariants:
//  1. entries are consecutive: entries[i] is of slot first+i
//  2. bytes is the sum of their costs
type window struct {
	first   Slot // slot of entries[0], or of the next entry if there are none
	entries []heldEntry
	bytes   int
}

// heldEntry is an accepted entry with the number of the sync that makes it
// durable. Entries from the disk have sync 0.
type heldEntry struct {
	Entry
	sync uint64
}

// last returns the highest slot in the window, or first-1 if it is empty.
func (w *window) last() Slot { return w.first + Slot(len(w.entries)) - 1 }

// get returns the entry of slot s, or nil if it is not in memory. The result is
// valid until the window changes.
func (w *window) get(s Slot) *heldEntry {
	if s < w.first || s > w.last() {
		return nil
	}
	return &w.entries[s-w.first]
}

// put stores e: it replaces the entry of the same slot, or appends e after the
// last one.
func (w *window) put(e heldEntry) {
	switch {
	case e.Slot >= w.first && e.Slot <= w.last():
		old := &w.entries[e.Slot-w.first]
		w.bytes += e.cost() - old.cost()
		*old = e
	case e.Slot == w.last()+1:
		w.entries = append(w.entries, e)
		w.bytes += e.cost()
	default:
		panic(fmt.Sprintf("paxos: entry of slot %d put into the window %d to %d", e.Slot, w.first, w.last()))
	}
}

// slice returns copies of the entries from slot s to slot end, up to limit
// bytes. It returns at least one if slot s is in memory.
func (w *window) slice(s, end Slot, limit int) []Entry {
	var out []Entry
	for size := 0; s <= end; s++ {
		e := w.get(s)
		if e == nil {
			break
		}
		size += e.cost()
		if len(out) > 0 && size > limit {
			break
		}
		out = append(out, e.Entry)
	}
	return out
}

// trim drops applied entries from the front while the window exceeds its
// budget.
func (w *window) trim(applied Slot, budget int) {
	n := 0
	for n < len(w.entries) && w.bytes > budget && w.first+Slot(n) <= applied {
		w.bytes -= w.entries[n].cost()
		w.entries[n] = heldEntry{} // releases the value
		n++
	}
	w.entries = w.entries[n:]
	w.first += Slot(n)
}

// trimWindow keeps the window within its budget. Without other members nobody can lag.
func (c *Core) trimWindow() {
	budget := c.cfg.WindowBytes
	if c.cfg.LeanAlone && c.members.All().Without(c.cfg.ID) == 0 {
		budget = 0
	}
	c.window.trim(c.applied, budget)
}

// idleShare is the divisor of WindowBytes for an idle member.
const idleShare = 64

// ShrinkWindow frees most applied entries in memory. A member that lags far then gets them from the log.
func (c *Core) ShrinkWindow() {
	first := c.window.first
	c.window.trim(c.applied, c.cfg.WindowBytes/idleShare)
	if c.window.first != first {
		c.window.entries = slices.Clone(c.window.entries)
	}
}

// dropThrough drops all entries up to slot s.
func (w *window) dropThrough(s Slot) {
	if s < w.first {
		return
	}
	if s >= w.last() {
		*w = window{first: s + 1}
		return
	}
	n := int(s - w.first + 1)
	for i := range w.entries[:n] {
		w.bytes -= w.entries[i].cost()
		w.entries[i] = heldEntry{}
	}
	w.entries = w.entries[n:]
	w.first = s + 1
}
