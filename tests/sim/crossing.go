package sim

import (
	"bytes"
	"slices"
	"strings"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/replica"
)

// Some runs about values end with damage at all members, whose snapshots differ. Two keys are edited, and only one member takes a
// snapshot afterwards. Then all crash. That member loses the second key, and the others lose the first one, at which their replay stops.
// A third key stays intact at only one of the others, and nobody reads it. In half of these runs a copy does not fit.
// The group must become whole again, and the rules of cramped.go apply.

const crossedPrefix = "crossed:"

func isCrossed(command []byte) bool { return bytes.Contains(command, []byte(crossedPrefix)) }

func (w *group) crossDamage() {
	d := w.values.dice
	if !w.aboutValues || len(w.nodes) < 3 || w.steward != nil || w.doomed || w.miscomputed || w.level < release.VerifiedHolders || d.chance(0.5) {
		return
	}
	order := d.Perm(len(w.nodes))
	ahead, keeper := w.nodes[order[0]], w.nodes[order[1]]
	w.setValues(true)
	w.writeCrossed("SET", "first", "second", "third")
	w.takeSnapshots(w.nodes...)
	w.writeCrossed("APPEND", "first", "second")
	w.takeSnapshots(ahead)
	if !w.becomesWhole() {
		w.fail("before the damage of all members: %s", w.state())
	}

	w.mark("values: all members rot")
	cramped := d.chance(0.5)
	for _, n := range w.nodes {
		n.crash()
		n.disk.room = room{cramped: cramped, crossed: true}
		if n == ahead {
			n.rotCrossed("second")
		} else {
			n.rotCrossed("first")
		}
		if n != keeper {
			n.rotCrossed("third")
		}
	}
	for _, n := range w.nodes {
		w.revive(n)
	}
	limit := maxSettle + maxCrossedRepair
	if !w.runUntil(limit, w.agreed) {
		w.fail("%v after the damage of all members: %s", limit, w.state())
	}
	w.settleValues()
	w.becomesWhole()
}

// maxCrossedRepair covers the turns of four members that give up their data.
const maxCrossedRepair = 4 * maxMakingRoom

// writeCrossed lets the leader propose a command for each key. Its value names the key.
func (w *group) writeCrossed(verb string, keys ...string) {
	for _, key := range keys {
		cmd := kv.Command{Args: words(verb, crossedPrefix+key, "<"+key+">"+strings.Repeat("x", cold.MinValue))}
		if n := w.leader(); n != nil {
			n.put(func(r *replica.Replica) { r.Propose(nil, cmd.Append(nil)) })
		}
	}
	w.sleep(w.plan.replica.ElectionTimeout / 2)
}

func (w *group) takeSnapshots(nodes ...*node) {
	for _, n := range nodes {
		if n.runs() {
			n.put(func(r *replica.Replica) { r.TakeSnapshot() })
		}
	}
	w.sleep(w.plan.replica.ElectionTimeout / 2)
}

// rotCrossed damages each version of a key in the files of a member.
func (n *node) rotCrossed(key string) {
	for _, f := range n.disk.values.files {
		at := int64(bytes.Index(n.w.values.contents[f.info.ID], []byte("<"+key+">")))
		if at >= 0 && !slices.Contains(f.rotten, at) {
			f.rotten = append(f.rotten, at)
		}
	}
}
