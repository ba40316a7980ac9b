package scripting

import (
	"errors"
	"math/rand/v2"

	"diskv/internal/redis/script"
	"diskv/internal/state/cold"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// A run of a script outside the log may be dropped and repeated. If chance has decided that, and the second run draws again,
// then a script that writes with probability p writes with p². So no run is dropped because of anything that its repetition would
// see differently. Besides the keys, which any later run may find changed, these things can differ:
//
//	what                                             the rule
//	math.random, unless the script has seeded it     the first draw ends a trial
//	SRANDMEMBER, RANDOMKEY and each other Env.Chance the same
//	TIME, PUBSUB NUMSUB, SCAN, OBJECT                end a trial, by the flags ByLog, KeepsCursors and NoView
//	limits, stamps, penalties and stored sources     end a trial when they refuse it
//
// A script with the flag no-writes rarely needs the log, so its draws end a trial only if it has ever needed the log after one.
//
// A time to live or an idle time is no matter of chance. A script that compares it with a threshold acts in its second run as for a slightly
// later call, which the client cannot tell from a slower network. os.clock counts work, so it is equal in both runs.

// reruns is what a member knows about the scripts whose runs it has dropped. It is no part of the state.
type reruns struct {
	loggedByChance map[uint64]bool     // by name: the scripts that have needed the log after a draw
	unused         map[uint64]rand.PCG // by call: the random numbers of a query that must wait for a value or a time entry
}

// maxReruns bounds each table. A full one starts anew.
const maxReruns = 4096

func checksumOf(args ...[]byte) (sum uint64) {
	for _, arg := range args {
		sum = 31*sum + keyspace.Checksum(nil, arg)
	}
	return sum
}

func (r *reruns) mayLogByChance(name []byte) bool {
	return len(r.loggedByChance) > 0 && r.loggedByChance[checksumOf(name)]
}

func (r *reruns) addLoggedByChance(name []byte) {
	if r.loggedByChance == nil || len(r.loggedByChance) >= maxReruns {
		r.loggedByChance = make(map[uint64]bool)
	}
	r.loggedByChance[checksumOf(name)] = true
}

// takeUnused removes the random numbers that a dropped run of a call has left, and returns them.
func (r *reruns) takeUnused(args [][]byte) (source rand.PCG, found bool) {
	if len(r.unused) == 0 {
		return source, false
	}
	call := checksumOf(args...)
	source, found = r.unused[call]
	delete(r.unused, call)
	return source, found
}

func (r *reruns) addUnused(args [][]byte, source rand.PCG) {
	if r.unused == nil || len(r.unused) >= maxReruns {
		r.unused = make(map[uint64]rand.PCG)
	}
	r.unused[checksumOf(args...)] = source
}

// chance is the part of a [host] that concerns chance.
type chance struct {
	first, source rand.PCG // of all random numbers in a query: at its start, and now
	drew          bool     // the script has used them
	drewInTrial   bool     // that has not ended its trial, or would not have
}

// beginChance gives the run its random numbers, and returns the seed of math.random.
func (h *host) beginChance() (seed int32) {
	c, found := h.outer, false
	if !c.Logged {
		h.chance.first, found = h.scripts.reruns.takeUnused(c.Args)
	}
	if !found {
		h.chance.first = h.scripts.Exec.NextSource(c)
	}
	h.chance.source = h.chance.first
	return int32(h.chance.source.Uint64() >> 33)
}

// endChance leaves the random numbers of a query that will run again to its next run.
func (h *host) endChance() {
	c := h.outer
	if h.chance.drew && !c.Logged && (c.MustRetry || errors.Is(c.Budget.Missing(), cold.ErrLater)) {
		h.scripts.reruns.addUnused(c.Args, h.chance.first)
	}
}

// Draws implements [script.Host].
func (h *host) Draws() {
	h.chance.drew = true
	switch {
	case !h.checksTrial || h.neededLog:
	case h.outer.Mode == command.Rehearsal: // it gives no reply but a refusal, so the chances of the others stay in proportion
	case h.flags&script.NoWrites == 0 || h.scripts.reruns.mayLogByChance(h.outer.Args[1]):
		h.needLog()
	default:
		h.chance.drewInTrial = true
	}
}

// Draw takes the random numbers for a command of the running script.
func (s *Scripts) Draw(c *command.Call) rand.PCG {
	h := &s.host
	h.Draws()
	if c.Logged {
		return h.scripts.Exec.NextSource(c)
	}
	high := h.chance.source.Uint64()
	return *rand.NewPCG(high, h.chance.source.Uint64())
}
