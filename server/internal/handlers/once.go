package handlers

import (
	"math/rand/v2"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

var sessionSpec = &kv.Spec{Name: "diskv.session", Arity: 1, Flags: kv.Fast | kv.AnyUser | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
	Summary: "Returns a fresh session id for DISKV.ONCE."}

var sessionHandlers = []handler{{sessionSpec, newSessionID}}

// newSessionID implements DISKV.SESSION.
func newSessionID(c *Client, args [][]byte) {
	var birth int64
	var leading bool
	err := c.member.Node.Do(func(r *replica.Replica) {
		birth, leading = r.LeaderTime()
		birth = node.StoreOf(r).SessionTime(birth)
	})
	if err == nil && leading {
		c.text(kv.NewSessionID(birth, max(rand.Uint64(), 1)).String())
		return
	}
	c.pipeline.PassToLeader(sessionSpec, args) // only the leader has the time for a session
}
