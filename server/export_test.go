package server

import (
	"errors"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// Crash ends the node as if its disk had failed, without a transfer of the leadership.
func (n *Node) Crash() { n.node.Fail(errors.New("a test has failed the disk")) }

// TransferLeadership transfers the leadership to another member, if this one leads.
func (n *Node) TransferLeadership() {
	_ = n.node.Do(func(r *replica.Replica) { r.TransferLeadership() })
}

// ApplyAlone executes a command on this member's state, without the log.
func (n *Node) ApplyAlone(words ...string) error {
	c := kv.Command{}
	for _, w := range words {
		c.Args = append(c.Args, []byte(w))
	}
	return n.node.Do(func(r *replica.Replica) { node.StoreOf(r).Apply(nil, c.Append(nil)) })
}
