package loop

import (
	"diskv/internal/state/groupopt"
	"diskv/kv"
	"diskv/paxos"
)

// Options are the options that the members of a group share, as they hold at this member. They never change.
type Options struct {
	Values groupopt.Values // in force
	Stored groupopt.Set    // the group has these; the others come from Flags
	Flags  groupopt.Flags
}

// optionsInForce keeps one wrong command line from changing the group: a stored option overrides the member's flag.
// The replica tells the flags to the leader, which stores those that the members agree on.
type optionsInForce struct {
	flags   func(formed paxos.Service) groupopt.Flags // nil: the member has none
	source  optionSource
	present *Options
}

// optionSource is everything from which the options follow.
type optionSource struct {
	stored    groupopt.Stored
	formed    paxos.Service // an empty member learns it from its group
	onlyVoter bool
	forward   string // of the cluster; empty: the group has its own
}

// clusterForward returns the option forward of a store's cluster, or "". store is nil in a shardmaster.
func clusterForward(store *kv.Store) string {
	if store == nil {
		return ""
	}
	switch forwards, ok := store.ClusterForward(); {
	case !ok:
		return ""
	case forwards:
		return "yes"
	}
	return "no"
}

func (o *optionsInForce) follow(rd *round) {
	r := rd.replica
	id := r.Identity()
	source := optionSource{*r.GroupOptions(), id.Service, r.Members().Voters == paxos.Only(id.Index), clusterForward(rd.store)}
	if o.present != nil && source == o.source {
		return
	}
	o.source = source
	next := &Options{Stored: o.source.stored.Has()}
	if o.flags != nil {
		next.Flags = o.flags(source.formed)
		r.SetFlags(next.Flags)
	}
	next.Values = o.source.stored.InForce(&next.Flags, source.onlyVoter)
	if source.forward != "" {
		next.Values[groupopt.Forward] = source.forward
		next.Stored = next.Stored.With(groupopt.Forward)
	}
	o.present = next
}
