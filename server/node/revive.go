package node

import (
	"errors"

	"diskv/internal/state/cold"
	"diskv/paxos"
	"diskv/replica"
)

// revival ends a node that starts again with the snapshot at this path in its quarantine.
type revival string

func (r revival) Error() string {
	return "the other members lack a value that their logs need, so this member goes on from its snapshot in quarantine, " + string(r)
}

// valuesDiscard ends a node that starts again without its value files. It has the slot of the newest snapshot.
type valuesDiscard paxos.Slot

func (valuesDiscard) Error() string {
	return "the disk has no room for a second copy, and the others have verified newer data: this member deletes its value files, and keeps its log and its vote"
}

// Reopens reports whether a node that has ended with an error opens its directory again.
func Reopens(err error) bool {
	return errors.As(err, new(*LostDiskError)) || reloads(err)
}

// reloads is [Reopens] for a node that has not declared its disk lost.
func reloads(err error) bool {
	return errors.As(err, new(*replica.UnreadableError)) || errors.As(err, new(revival)) || errors.As(err, new(valuesDiscard))
}

// searchQuarantine answers [replica.Output.QuarantinedSnapshot]. A search reads whole snapshots, so only one is under way.
func (n *Node) searchQuarantine(wanted cold.Slots) {
	if n.searchesQuarantine {
		return
	}
	n.searchesQuarantine = true
	n.saver.do(func() {
		path := n.dir.QuarantinedSnapshot(wanted)
		n.inbox.put(func(r *replica.Replica) {
			n.searchesQuarantine = false
			if path != "" && r.HasLostDisk() && uint64(r.Applied()) <= wanted.After {
				n.Fail(revival(path))
			}
		})
	})
}
