package program

import (
	"diskv/internal/ordered"
	"diskv/internal/redis/script"
	"diskv/internal/release"
)

// Some programs write their values into their scripts, and so fill any share with scripts that never run again. Evicting the oldest
// would then drop the script that a library has sent once and calls all day. Its next EVALSHA would fail, perhaps in the middle
// of a transaction. But a strict order of use would make each call a change of the state, and a reading one would need the log.
//
// So time is cut into *periods*, and only the first call in a period counts. The scripts of a kind leave in this order:
//
//  1. by the last period in which they were added or called,
//  2. within it, those that were only added before those that were called again,
//  3. and then by age.
//
// A period ends when its additions have taken a quarter of the room, or when no script of an earlier one is left to evict. Without additions it
// lasts for ever. One bit for a second chance would not do: generated scripts that are loaded and then called would all have it.

// periodShare is the divisor of the room for the additions of one period. It belongs to the log format.
const periodShare = 4

// period is the present period of a kind of script. Its sums follow from the scripts.
type period struct {
	earlier        uint64 // the number of periods before it
	weight, memory int64  // of the scripts that it has added
}

// number is never 0, which stands for any period before the last restore, and before [release.KeptScripts].
func (r *period) number() uint64 { return r.earlier + 1 }

func (r *period) end() { *r = period{earlier: r.earlier + 1} }

// usage tells what has happened to a script in its last period. Images have these bits, beside the kind.
type usage uint8

const (
	added  usage = 0x40
	called usage = 0x80 // or loaded again
)

func evictedEarlier(a, b keptScript) bool {
	switch {
	case a.kind != b.kind:
		return a.kind < b.kind
	case a.period != b.period:
		return a.period < b.period
	case a.usage&called != b.usage&called:
		return b.usage&called != 0
	}
	return a.number < b.number
}

// presentUsage returns what has happened to a script in the present period.
func (p *Set) presentUsage(k keptScript) usage {
	if k.period != p.periods[k.kind].number() {
		return 0
	}
	return k.usage
}

// store adds a script or renews it. It returns the room to which the caller must evict the scripts of that kind.
func (p *Set) store(s *script.Script, kind Kind, room Room, level release.Level) Room {
	room = room.beside(p, s, kind)
	if level < release.KeptScripts {
		p.addScript(s, kind, 0)
		return room
	}
	if present := &p.periods[kind]; present.weight > room.weight/periodShare || present.memory > room.memory/periodShare {
		present.end()
	}
	use := added
	if known, ok := p.script(s.SHA); ok && known.kind == kind {
		use = p.presentUsage(known) | called
	}
	p.addScript(s, kind, use)
	return room
}

// evictBeside evicts one script of the kind of the one that was just stored. That one leaves last.
func (p *Set) evictBeside(sha string) {
	newest, _ := p.script(sha)
	if p.presentUsage(p.nextVictim(newest.kind)) != 0 {
		p.periods[newest.kind].end()
		p.addScript(newest.value, newest.kind, newest.usage)
	}
	victim := p.nextVictim(newest.kind)
	p.removeScript(victim)
	p.evicted++
	p.ledger.forget(p.ledger.find(scriptLoaded, victim.name))
}

// nextVictim returns the script of a kind that leaves first. There must be one.
func (p *Set) nextVictim(kind Kind) (first keptScript) {
	ordered.Of(p.ages).AscendGreaterOrEqual(keptScript{kind: kind}, func(k keptScript) bool {
		first = k
		return false
	})
	return first
}

// AwaitsCall reports whether the set has a script, and has noted no call of it in the present period.
func (p *Set) AwaitsCall(sha string) (kind Kind, awaits bool) {
	k, known := p.script(sha)
	return k.kind, known && p.presentUsage(k)&called == 0
}

// Called returns the set after a call of a script that it has.
func (p *Set) Called(sha string) *Set {
	k, _ := p.script(sha)
	p = p.clone()
	p.addScript(k.value, k.kind, p.presentUsage(k)|called)
	return p
}

// Crowded reports whether the scripts of a kind fill over half of their room. Until then, their order does not matter.
func (p *Set) Crowded(kind Kind, r Room) bool {
	return p.exceeds(kind, Room{weight: r.weight / 2, memory: r.memory / 2})
}
