package node

import (
	"errors"

	"diskv/datadir"
	"diskv/replica"
	"diskv/server/config"
)

// CheckFounding returns an error for an empty node that must not found a store, and has no group from
// which it could get its data. The options must be complete.
func CheckFounding(o *config.Options) error {
	if o.Joinable() || !datadir.Unplaced(o.FS, o.Dir) {
		return nil
	}
	if obstacle := o.FoundingObstacle(); obstacle != "" {
		return errors.New(obstacle)
	}
	return nil
}

// RenewObstacle tells a replica that was never in a group whether it may found one now.
func (n *Node) RenewObstacle() {
	if n.dir.Identity().Phase != replica.PhaseForming {
		return
	}
	obstacle := n.opts.FoundingObstacle()
	n.inbox.put(func(r *replica.Replica) { r.SetFoundingObstacle(obstacle) })
}
