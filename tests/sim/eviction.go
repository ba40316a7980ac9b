package sim

import (
	"bytes"
	"time"

	"diskv/internal/release"
	"diskv/kv"
)

// eviction makes a group a cache until the faults stop. Its policy evicts only keys with a
// time to live. So the checks of all other keys, and the count of jobs, stay exact.
type eviction struct {
	policy string
	limit  int64 // on the state, in bytes; 0: the run has no eviction
}

const (
	// cacheKeys is the number of keys of kind keyCache. They take more than the limit.
	cacheKeys = 8
	// cacheTTL is longer than a run, so these keys leave only by eviction.
	cacheTTL = time.Hour
	// cacheValue is the mean size of their values, in bytes.
	cacheValue = 500
)

var policies = []string{"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"}

// drawEviction draws a policy, and a limit that other keys than the cache's seldom reach alone.
func (w *world) drawEviction(d dice) eviction {
	room := cacheKeys * cacheValue / 2
	if !w.light {
		room += w.ops * w.load.value / 4
	}
	if w.backlog != nil {
		room += backlogMemory
	}
	return eviction{policy: policies[d.IntN(len(policies))], limit: kv.New().Memory() + int64(room/2+d.IntN(room))}
}

// startEviction sets the policy. It tries until a member has confirmed it.
func (w *world) startEviction() {
	if w.eviction.limit == 0 || w.calm {
		return
	}
	g := w.stores[0]
	op := w.literal(keyFiller, "DISKV.SETTINGS", "maxmemory-policy", w.eviction.policy)
	g.pipeline(g.anyMember(), []*operation{op}, func() {
		if op.ret == never {
			w.after(g.plan.replica.Heartbeat, w.startEviction)
		}
	})
}

// memoryCap returns the limit that leaders put on the state.
func (w *group) memoryCap() int64 {
	switch {
	case w.calm:
		return 0
	case w.scene != nil && w.scene.full:
		return 1
	}
	return w.eviction.limit
}

// evicts reports whether a command is a leader's proposal of victims.
func evicts(command []byte) bool { return bytes.Contains(command, []byte("DISKV.EVICT")) }

// checkEviction checks the first execution of a command. evicted counts its victims.
func (m *machine) checkEviction(op *operation, reply []byte, evicted int64) {
	w := m.node.w
	switch {
	case evicted > 0 && w.eviction.limit == 0:
		w.fail("member %d evicts keys without a policy", m.node.id)
	case evicted > 0 && op == nil:
		w.mark("members: keys evicted by the leader's choice")
	case evicted > 0 && m.store.Level() >= release.LoggedVictims:
		w.fail("%v evicts keys that the log does not name", op)
	}
	if op != nil && op.key[0] == keyCache && !op.once && outOfMemory(reply) && m.store.CanEvict() {
		w.fail("%v is refused for lack of memory, though keys can be evicted", op)
	}
}

func outOfMemory(reply []byte) bool { return bytes.HasPrefix(reply, []byte("-OOM ")) }

// LeaderEvicts tells the replica that writes above the limit wait for evictions.
func (m keyMachine) LeaderEvicts() bool { return m.store.LeaderEvicts() }
