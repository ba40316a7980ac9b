package duty

import (
	"time"

	"diskv/replica"
	"diskv/server/node"
)

// overrunInterval is the shortest time between two warnings about refused commands.
const overrunInterval = time.Second

// reportOverruns counts and logs the commands that were refused for their size. Of a logged
// command only the leader reports, so that the group counts it once.
func (d *Duties) reportOverruns(r *replica.Replica, now time.Duration) {
	_, _, leading := r.Leader()
	for _, o := range node.StoreOf(r).TakeOverruns() {
		if o.Logged && !leading {
			continue
		}
		d.tally.metrics.CountOverrun()
		if now < d.warnAt {
			continue
		}
		d.warnAt = now + overrunInterval
		attrs := []any{"command", o.Command}
		if o.Script != "" {
			attrs = append(attrs, "script", o.Script)
		}
		attrs = append(attrs, "reply", o.Refusal)
		d.node.Logger().Warn("refused a command that needs too much time or memory", attrs...)
	}
}
