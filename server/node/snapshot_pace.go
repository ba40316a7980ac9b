package node

import (
	"diskv/datadir"
	"diskv/replica"
)

// snapshotPace decides when a snapshot stops yielding to requests. A paced snapshot takes three times as long, and until it
// ends, a restart replays the whole log since the one before. During a bulk load that would be most of the data.
type snapshotPace struct {
	before int64 // the bytes of the data when no snapshot was being written
}

// The data outgrows a snapshot when it has grown by a share of its size, and at least by leastOutgrowth.
const (
	outgrowthShare = 32
	leastOutgrowth = 16 << 20
)

// follow notes the bytes of the data in this process.
func (p *snapshotPace) follow(saving bool, data int64) {
	if !saving || p.before == 0 {
		p.before = data
	}
}

// outgrown reports whether the data has grown much since the snapshot began.
func (p *snapshotPace) outgrown(data int64) bool {
	return data-p.before > max(p.before/outgrowthShare, leastOutgrowth)
}

// hurried reports whether a snapshot is being written, and should run at full speed.
func (p *snapshotPace) hurried(r *replica.Replica, data int64) bool {
	if !r.Saving() {
		return false
	}
	bulkLoad := p.outgrown(data) && !receivesShards(r) // a move yields to clients, and its chunks replay quickly
	return bulkLoad || r.Loading() || outrunsSnapshot(r)
}

func receivesShards(r *replica.Replica) bool {
	store, ok := r.Machine().(datadir.Store)
	return ok && len(store.Migration().Incoming) > 0
}

// outrunsSnapshot reports whether new values arrive so fast that a paced snapshot would miss the next spill. The log
// would then double, and with it the time of a restart.
func outrunsSnapshot(r *replica.Replica) bool {
	v := activeValues(r)
	if v == nil {
		return false
	}
	s := v.Stats()
	return s.Files > 0 && s.Spillable-s.ColdBytes > v.SnapshotBytes()/8
}
