package node

import (
	"slices"
	"time"

	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// Deletion is a mass deletion that an operator should hear of now.
type Deletion struct {
	kv.Deletion
	// This member keeps the files for an undo of the slots from KeptFrom on, until KeptUntil. Both are zero if it has none
	// of them. KeptFrom is above the first slot if a snapshot was taken during the deletion.
	KeptFrom  uint64
	KeptUntil time.Time
}

// recentDeletions returns the deletions that are younger than the time for an undo, or whose files are still kept.
func recentDeletions(found []kv.Deletion, s *replica.Status, now time.Time) (recent []Deletion) {
	wallOffset := s.WallTime - s.LogTime
	for _, each := range found {
		d := Deletion{Deletion: each}
		for _, h := range s.Holds { // the last one before the first write, or else the first one after it
			if h.Slot < paxos.Slot(d.First.Slot) || d.KeptFrom == 0 && h.Slot < paxos.Slot(d.Last.Slot) {
				d.KeptFrom = max(uint64(h.Slot)+1, d.First.Slot)
				d.KeptUntil = time.Unix(0, h.Until+wallOffset)
			}
		}
		if now.Before(d.KeptUntil) || now.Before(time.Unix(0, int64(d.Last.Time+s.UndoTime)+wallOffset)) {
			recent = append(recent, d)
		}
	}
	return recent
}

// recallDeletions gives the loaded store the mass deletions that its snapshot covers.
func (n *Node) recallDeletions() {
	n.notedDeletions = n.dir.NotedDeletions()
	store := n.RecoveredStore()
	store.Deletions().Recall(n.notedDeletions, store.Slot())
}

// noteDeletions stores the mass deletions before a snapshot covers them, if they have changed.
func (n *Node) noteDeletions() {
	if n.opts.Shardmaster() {
		return
	}
	found := StoreOf(n.replica).Deletions().Announced()
	same := func(a, b kv.Deletion) bool {
		return a.First == b.First && a.Last.Position == b.Last.Position && a.Keys == b.Keys
	}
	if slices.EqualFunc(found, n.notedDeletions, same) {
		return
	}
	n.notedDeletions = found
	n.saver.do(func() {
		if err := n.dir.NoteDeletions(found); err != nil {
			n.logger.Warn("a restart may end the announcement of a mass deletion: note the command that diskvctl status prints", "error", err)
		}
	})
}
