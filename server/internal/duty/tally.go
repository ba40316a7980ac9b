package duty

import (
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/stats"
	"diskv/server/monitor"
	"diskv/server/node"
)

// tally adds the commands inside transactions and scripts to the statistics.
type tally struct {
	metrics *monitor.Metrics
	traffic *stats.Traffic
}

func (t *tally) Executed(spec *kv.Spec, failed bool) { t.metrics.Command(spec).DoneInside(failed) }
func (t *tally) Rejected(spec *kv.Spec)              { t.metrics.Command(spec).RejectInside() }
func (t *tally) Caught(text []byte)                  { t.traffic.CountError(text) }

// countInner connects the tally to the store of a leader. Every member executes these
// commands, and the group must count each one once.
func (d *Duties) countInner(r *replica.Replica) {
	var t kv.Tally
	if _, _, leading := r.Leader(); leading {
		t = &d.tally
	}
	node.StoreOf(r).CountIn(t)
}
