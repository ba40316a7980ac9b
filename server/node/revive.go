package node

import (
	"errors"

	"diskv/internal/state/cold"
	"diskv/replica"
)

// revival ends a node that starts again with the snapshot at this path in its quarantine.
type revival string

func (r revival) Error() string {
	return "the other members lack a value that their logs need, so this member goes on from its snapshot in quarantine, " + string(r)
}

// Reopens reports whether a node that has ended with an error opens its directory again.
func Reopens(err error) bool {
	return errors.As(err, new(*LostDiskError)) || errors.As(err, new(*replica.UnreadableError)) || errors.As(err, new(revival))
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
