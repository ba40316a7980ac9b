package node

import (
	"errors"
	"fmt"
	"slices"

	"diskv/datadir"
	"diskv/internal/state/origin"
	"diskv/internal/sys/input"
	"diskv/kv"
	"diskv/paxos"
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

// checkEmptyStore refuses a single node without keys beside the data of a Redis. Somebody has put that there, as for a Redis, which
// would load it.
func (n *Node) checkEmptyStore() error {
	if n.beganEmpty || n.opts.Service != paxos.ServicePlain || n.replica.Members().Voters != paxos.Only(n.dir.Identity().Index) {
		return nil
	}
	if store := n.RecoveredStore(); store.Keys() > 0 || store.Source().Following() {
		return nil
	}
	files := n.opts.RedisData()
	if files == nil {
		return nil
	}
	if slices.ContainsFunc(n.replica.Unapplied(), mayCreateKeys) {
		return nil
	}
	move, source := files.MoveAside()
	return fmt.Errorf("%s holds data of Redis, which diskvd does not load, and the store here has no keys. Move the data aside: %s ; "+
		"then start diskvd again ; if that data is not outdated, load it with diskvctl import %s", files[0], move, input.ShellWord(source))
}

// mayCreateKeys reports whether a logged command comes from a client, and not from the member itself.
func mayCreateKeys(logged []byte) bool {
	head, body, _ := origin.Cut(logged)
	if head.Kind == origin.Whole { // the end of a command in pieces
		return true
	}
	c, err := kv.DecodeCommand(body)
	return err == nil && c.User != kv.Member
}

// RenewObstacle tells a replica that was never in a group whether it may found one now.
func (n *Node) RenewObstacle() {
	if n.dir.Identity().Phase != replica.PhaseForming {
		return
	}
	obstacle := n.opts.FoundingObstacle()
	n.inbox.put(func(r *replica.Replica) { r.SetFoundingObstacle(obstacle) })
}
