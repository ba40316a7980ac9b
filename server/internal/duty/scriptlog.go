package duty

import (
	"context"
	"log/slog"

	"diskv/replica"
	"diskv/server/node"
)

// scriptLevels are the levels of redis.log: debug, verbose, notice and warning.
var scriptLevels = [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}

// logScripts writes the messages of redis.log. Only the leader writes those of logged scripts, so that neither
// followers nor restarts repeat them.
func (d *Duties) logScripts(r *replica.Replica) {
	for _, m := range node.StoreOf(r).TakeMessages() {
		if _, _, leading := r.Leader(); leading || m.Unlogged {
			d.node.Logger().Log(context.Background(), scriptLevels[m.Level], "script", "text", m.Text)
		}
	}
}
