package redis

import (
	"fmt"
	"strings"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
)

// upgradeHandlers implement DISKV.UPGRADE.
var upgradeHandlers = []handler{
	{&kv.Spec{Name: "diskv.upgrade", Arity: -1, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Summary: "Tells the feature level of the group, or has it raised without waiting."}, upgrade},
}

// upgrade implements DISKV.UPGRADE [FINISH]. Without FINISH it returns the feature
// level of the group and the highest level that all members support.
func upgrade(c *client, args [][]byte) {
	finish := len(args) == 2 && strings.EqualFold(string(args[1]), "finish")
	if len(args) > 1 && !finish {
		c.fail(errSyntax)
		return
	}
	var l replica.Levels
	leading, founding := true, false
	if c.server.node.Do(func(r *replica.Replica) {
		l, founding = r.Levels(), r.Founding()
		if finish {
			leading = r.FinishUpgrade()
		}
	}) != nil {
		c.stopped()
		return
	}
	switch {
	case !leading:
		c.fail("ERR this member does not lead its group: ask the leader")
	case finish:
		c.ok()
	case founding && c.server.opts.Shardmaster(): // a new group would begin at too low a level
		c.fail("TRYAGAIN this shardmaster does not know the feature level of its cluster yet")
	default:
		c.out = resp.AppendArray(c.out, 2)
		c.out = resp.AppendInt(c.out, int64(l.Group))
		c.out = resp.AppendInt(c.out, int64(l.Supported))
	}
}

// tooNew returns the refusal of a command that needs a higher level than the group has.
func tooNew(name string, needed, group release.Level) string {
	if needed <= group {
		return ""
	}
	return release.TooNew(strings.ToUpper(name), needed, group)
}

// infoUpgrade writes the INFO fields about the feature level.
func infoUpgrade(w *strings.Builder, l *replica.Levels) {
	field(w, "feature_level", l.Group)
	field(w, "feature_level_next", l.Next)
	field(w, "feature_level_wait_ms", l.Wait.Milliseconds())
	for i, supported := range l.Members {
		if supported == 0 {
			field(w, fmt.Sprintf("member%d_supports", i), "unknown")
			continue
		}
		field(w, fmt.Sprintf("member%d_supports", i), supported)
	}
}
