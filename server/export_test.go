package server

import (
	"errors"
	"slices"
	"sync"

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

// Stall stops the event loop until resume is called. The member then learns nothing of its
// group, and its connections go on with the outdated state.
func (n *Node) Stall() (resume func()) {
	stalled, resumed := make(chan struct{}), make(chan struct{})
	n.node.Post(func(*replica.Replica) {
		close(stalled)
		<-resumed
	})
	<-stalled
	return sync.OnceFunc(func() { close(resumed) })
}

// Sessions returns the sessions in this member's state.
func (n *Node) Sessions() (all []kv.ImageSession, err error) {
	var image *kv.Image
	if err := n.node.Do(func(r *replica.Replica) { image = node.StoreOf(r).Image() }); err != nil {
		return nil, err
	}
	var reader kv.ImageReader
	err = image.Records(func(record []byte) error {
		r, err := reader.Read(slices.Clone(record))
		all = append(all, r.Sessions...)
		return err
	})
	return all, err
}

// Serves reports whether the member executes the commands of its clients.
func (n *Node) Serves() bool { return n.router.View().Serving || n.router.View().Leading }

// Queued returns the bytes that wait for a connection to a peer.
func (n *Node) Queued() (bytes int64) {
	for _, p := range n.node.Peers() {
		bytes += int64(p.QueuedBytes)
	}
	return bytes
}

// Unfinished returns the bytes of the pieces in this member's state.
func (n *Node) Unfinished() (bytes int64) {
	_ = n.node.Do(func(r *replica.Replica) { bytes = node.StoreOf(r).Origins().Unfinished() })
	return bytes
}
