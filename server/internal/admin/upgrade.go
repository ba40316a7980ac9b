package admin

import (
	"fmt"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// upgradeCommands implement DISKV.UPGRADE.
var upgradeCommands = []Command{
	{Spec: &kv.Spec{Name: "diskv.upgrade", Arity: -1, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Syntax: "[FINISH]", Summary: "Tells the feature level of the group, or has it raised without waiting."}, Run: (*Service).upgrade},
}

// upgrade implements DISKV.UPGRADE [FINISH]. Without FINISH it returns the feature
// level of the group and the highest level that all members support.
func (s *Service) upgrade(c Conn, args [][]byte) {
	finish := len(args) == 2 && strings.EqualFold(string(args[1]), "finish")
	if len(args) > 1 && !finish {
		c.Fail(errSyntax)
		return
	}
	var l replica.Levels
	leading, founding := true, false
	err := s.Node.Do(func(r *replica.Replica) {
		l, founding = r.Levels(), r.Founding()
		if finish {
			leading = r.FinishUpgrade()
		}
	})
	if err != nil {
		c.Fail(errStopped)
		return
	}
	switch {
	case !leading:
		c.Fail("ERR this member does not lead its group: ask the leader")
	case finish:
		replyOK(c)
	case founding && s.opts.Shardmaster(): // a new group would begin at too low a level
		c.Fail("TRYAGAIN this shardmaster does not know the feature level of its cluster yet")
	default:
		c.Reply(resp.AppendInt(resp.AppendInt(resp.AppendArray(nil, 2), int64(l.Group)), int64(s.Router.View().CapLevel(l.Supported))))
	}
}

// infoUpgrade writes the INFO fields about the feature level.
func infoUpgrade(w *strings.Builder, l *replica.Levels, members paxos.Members) {
	field(w, "feature_level", l.Group)
	field(w, "feature_level_next", l.Next)
	field(w, "feature_level_wait_ms", l.Wait.Milliseconds())
	for i, supported := range l.Members {
		if !members.Has(paxos.ReplicaID(i)) {
			continue
		}
		if supported == 0 {
			field(w, fmt.Sprintf("member%d_supports", i), "unknown")
			continue
		}
		field(w, fmt.Sprintf("member%d_supports", i), supported)
	}
}
