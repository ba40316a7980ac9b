package fetch

import (
	"diskv/internal/state/cold"
	"diskv/paxos"
)

// Ahead loads the values that the accepted entries declare. So the reads of an entry run beside each other and beside its fsync,
// and its commands need not pause. An entry may declare more than a [Window], which then slides over its commands.
//
// No result depends on Ahead: a command that misses a value still waits for it.
type Ahead struct {
	next     Position // the first command that was not looked at
	commands [][]byte // of that slot; nil: not decoded
	parts    []part
	bytes    int // of parts

	upkeep     Claim      // the values that a slot needs beside those of its commands
	upkeepSlot paxos.Slot // 0: none
}

// Position names a command of the log.
type Position struct {
	Slot    paxos.Slot
	Command int
}

func (p Position) before(q Position) bool {
	return p.Slot < q.Slot || p.Slot == q.Slot && p.Command < q.Command
}

// part has the values for some commands of one slot.
type part struct {
	end   Position // behind its last command
	claim *Claim
}

// slotsAhead bounds the work of one call of Advance.
const slotsAhead = 8

// Advance releases the values of the commands before a position, and loads further ones up to the slot last.
func (a *Ahead) Advance(f *Fetcher, at Position, last paxos.Slot, commandsOf func(paxos.Slot) [][]byte) {
	for len(a.parts) > 0 && !at.before(a.parts[0].end) {
		a.releaseFirst(f)
	}
	if a.upkeepSlot < at.Slot {
		a.releaseUpkeep(f)
	}
	if a.next.before(at) {
		a.moveTo(at)
	}
	for a.next.Slot <= min(last, at.Slot+slotsAhead) && a.bytes < Window {
		if a.commands == nil {
			a.commands = commandsOf(a.next.Slot)
		}
		c := new(Claim)
		for ; a.next.Command < len(a.commands) && c.bytes < Portion; a.next.Command++ {
			f.Add(c, f.machine.Needs(nil, a.commands[a.next.Command], Window)...)
		}
		a.Adopt(c, a.next)
		if a.next.Command >= len(a.commands) {
			a.moveTo(Position{Slot: a.next.Slot + 1})
		}
	}
}

// HasUpkeep reports whether LoadUpkeep was called for a slot.
func (a *Ahead) HasUpkeep(s paxos.Slot) bool { return a.upkeepSlot == s }

// LoadUpkeep loads the values for the upkeep of the machine's next slot. They follow from its state, so no later slot can name them yet.
func (a *Ahead) LoadUpkeep(f *Fetcher, s paxos.Slot, values []*cold.Fetch) {
	a.upkeepSlot = s
	f.Add(&a.upkeep, values...)
}

func (a *Ahead) releaseUpkeep(f *Fetcher) {
	if a.upkeepSlot != 0 {
		a.upkeepSlot = 0
		f.Release(&a.upkeep)
	}
}

// Adopt takes over a claim with the values of the next commands, up to end.
func (a *Ahead) Adopt(c *Claim, end Position) {
	a.moveTo(end)
	if c.bytes > 0 {
		a.parts = append(a.parts, part{end, c})
		a.bytes += c.bytes
	}
}

func (a *Ahead) moveTo(p Position) {
	if p.Slot != a.next.Slot {
		a.commands = nil
	}
	a.next = p
}

func (a *Ahead) releaseFirst(f *Fetcher) {
	a.bytes -= a.parts[0].claim.bytes
	f.Release(a.parts[0].claim)
	a.parts = a.parts[1:]
}

// Loads reports whether values for the next slot of the machine are under way.
func (a *Ahead) Loads(s paxos.Slot) bool {
	for i := 0; i < len(a.parts) && a.parts[i].end.Slot <= s; i++ {
		if !a.parts[i].claim.Ready() {
			return true
		}
	}
	return !a.upkeep.Ready()
}

// Reset releases all values, because the slots may get other entries.
func (a *Ahead) Reset(f *Fetcher) {
	for len(a.parts) > 0 {
		a.releaseFirst(f)
	}
	a.releaseUpkeep(f)
	*a = Ahead{}
}
