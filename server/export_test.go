package server

import (
	"errors"
	"math"
	"slices"
	"sync"

	"diskv/internal/state/cold"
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
	return n.node.Do(func(r *replica.Replica) {
		store, encoded := node.StoreOf(r), c.Append(nil)
		for _, f := range store.Values().Needs(nil, encoded, math.MaxInt) { // only the replica's own commands can wait for a value
			f.Run()
			store.Values().Supply(f)
			defer store.Values().Release(f)
		}
		store.Apply(nil, encoded)
	})
}

// ProposeFirstForm logs a command at a leader in the form of release 0.1, and returns its reply.
func (n *Node) ProposeFirstForm(words ...string) string {
	c := kv.Command{MaxValue: 1 << 20}
	for _, w := range words {
		c.Args = append(c.Args, []byte(w))
	}
	reply := make(replyChannel, 1)
	n.node.Post(func(r *replica.Replica) { r.Propose(reply, c.Append(nil)) })
	return <-reply
}

type replyChannel chan string

func (c replyChannel) Finish(r replica.Reply) { c <- string(r.Data) }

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

// withoutMemory calls f while the member's values have no memory. From then on, they stay in their files however little data there is.
func (n *Node) withoutMemory(f func(cold.Machine)) error {
	return n.node.DoBetweenCommands(func(r *replica.Replica) {
		values := node.StoreOf(r).Values()
		usual := values.Attached()
		usual.MinData = 1
		defer values.Attach(usual)
		values.Attach(cold.Config{Disk: usual.Disk, Memory: 2, MinData: 1})
		f(values)
	})
}

// Spill moves the values into value files, and reports whether none is left.
func (n *Node) Spill() (done bool) {
	_ = n.withoutMemory(func(values cold.Machine) {
		cold.SpillNow(values)
		stats := values.Stats()
		done = stats.ColdBytes == stats.Spillable
	})
	return done
}

// Uncache empties the cache of values. It reports for each key whether a command would have to read it from a value file.
func (n *Node) Uncache(db uint8, keys []string) (inFile []bool, err error) {
	err = n.withoutMemory(func(values cold.Machine) {
		values.Pressure() // trims the cache
		for _, key := range keys {
			dump := kv.Command{DB: db, Args: [][]byte{[]byte("DUMP"), []byte(key)}}
			fetches := values.Needs(nil, dump.Append(nil), math.MaxInt)
			inFile = append(inFile, len(fetches) == 1 && fetches[0].File.Info().Size > 0)
		}
	})
	return inFile, err
}
