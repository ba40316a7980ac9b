package replica

import "diskv/paxos"

// keptSnapshots delays the removal of old snapshots while a peer repairs its values. That peer lags, so it needs values that
// this member has just replaced, and that only those snapshots have. If two peers missed such a value, both would need a copy of all
// data, and no quorum could permit one.
type keptSnapshots struct {
	oldest paxos.Slot // the slot below which the snapshots are gone
	active bool       // some stay only for a peer
}

// lower returns the slot below which the snapshots may go, if nothing else needs those below another one.
func (k *keptSnapshots) lower(needed paxos.Slot, forPeer bool) paxos.Slot {
	k.active = forPeer && k.oldest != 0 && k.oldest < needed
	if !k.active {
		k.oldest = needed
	}
	return k.oldest
}

// keepsForPeer reports whether old snapshots may serve a peer, and the disk has space for them.
func (v *values) keepsForPeer() bool { return v.fetcher.HelpsPeer() && v.diskBudget.mayPin() }
