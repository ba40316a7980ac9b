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
	leading := true
	if c.server.node.Do(func(r *replica.Replica) {
		if l = r.Levels(); finish {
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
	return fmt.Sprintf("ERR %s needs feature level %v, and the group has %v until its upgrade is finished: see diskvctl upgrade status",
		strings.ToUpper(name), needed, group)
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
