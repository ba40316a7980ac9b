package duty

import (
	"context"
	"log/slog"
	"time"

	"diskv/replica"
	"diskv/server/node"
)

// scriptLevels are the levels of redis.log: debug, verbose, notice and warning.
var scriptLevels = [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}

// logScripts writes the messages of redis.log. Only the leader writes those of logged scripts, so that neither
// followers nor restarts repeat them.
func (d *Duties) logScripts(r *replica.Replica) {
	for _, m := range node.StoreOf(r).Scripts().TakeMessages() {
		if _, _, leading := r.Leader(); leading || m.Unlogged {
			d.node.Logger().Log(context.Background(), scriptLevels[m.Level], "script", "text", m.Text)
		}
	}
}

// usesInterval is the least time between two reports of the uses of scripts.
const usesInterval = 20 * time.Millisecond

// reportScriptUses keeps the scripts of EVALSHA_RO from being evicted. If a report gets lost, their next calls cause another.
func (d *Duties) reportScriptUses(r *replica.Replica, now time.Duration) {
	if _, low := d.node.LowDisk(); low || now < d.usesAt || r.Paused() {
		return
	}
	if report := node.StoreOf(r).Scripts().TakeUses(); report != nil {
		d.usesAt = now + usesInterval
		d.node.Post(func(r *replica.Replica) { r.Submit(struct{}{}, report) })
	}
}
