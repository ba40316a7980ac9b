package node

import (
	"fmt"
	"net"
	"time"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/transport"
)

// peerOverhead is the space beside the largest value in one message of a peer: for the
// rest of its batch, or for a page of entries.
const peerOverhead = 8 << 20

// The defaults of [replica.Options.ReserveDelay], [replica.Options.GatherTime] and [replica.Options.IdleHeartbeat].
const (
	reserveDelay  = 3 * time.Millisecond
	gatherTime    = 2 * time.Millisecond
	idleHeartbeat = 100 * time.Millisecond
)

// connect creates the transport. It dials no peer before [Node.Start].
func (n *Node) connect() error {
	var err error
	n.transport, err = transport.New(transport.Options{
		Group: n.opts.Group, Self: uint8(n.opts.Index), Peers: n.opts.Peers, Size: n.opts.Founders(), BootID: n.dir.Identity().BootID,
		Credentials: n.opts.Credentials(),
		Cluster:     n.dir.Cluster,
		Receive:     n.receive,
		Heard:       func(from uint8) { n.gather(from, func(r *replica.Replica) { r.Heard(paxos.ReplicaID(from)) }) },
		Drained:     n.passGathered,
		Lost:        func(to uint8) { n.inbox.put(func(r *replica.Replica) { r.Lost(paxos.ReplicaID(to)) }) },
		Note:        n.receiveNote,
		InUse:       n.indexInUse,
		Retired:     n.refusedAsRetired,
		Mistaken:    n.mistaken,
		Logger:      n.logger,
		MaxPayload:  config.MaxValueLimit + peerOverhead, // members may have different limits
	})
	if err == nil {
		n.followMembers()
	}
	return err
}

// misplaced is the error of a process whose options contradict its group.
type misplaced struct{ error }

func (n *Node) indexInUse(to uint8, reason string) {
	n.Fail(misplaced{fmt.Errorf("member %d at %s refuses this process: %s; only one process can be member %d of a group: "+
		"stop the other one, or correct --index, --listen, --advertise and --peers of this one", to, n.Members().Places[to].Address, reason, n.opts.Index)})
}

// receive decodes a message of a peer for the loop.
func (n *Node) receive(from uint8, payload []byte) {
	e, err := paxos.DecodeEnvelope(payload)
	if err == nil && uint8(e.From) != from {
		err = fmt.Errorf("it claims to come from member %d", e.From)
	}
	if err != nil {
		n.warnDropped(from, err)
		return
	}
	n.gather(from, func(r *replica.Replica) {
		switch m := e.Message.(type) {
		case paxos.Accept:
			n.leaderCommit = m.Commit
		case paxos.Heartbeat:
			n.leaderCommit = m.Commit
		case paxos.SnapshotChunk:
			n.chunks.received(payload, m.Data)
		}
		r.Receive(e)
	})
}

// gather keeps an input from a peer, so that all inputs of one read share a round.
func (n *Node) gather(from uint8, in Input) { n.gathered[from] = append(n.gathered[from], in) }

func (n *Node) passGathered(from uint8) {
	if inputs := n.gathered[from]; len(inputs) > 0 {
		n.Run(inputs...)
		clear(inputs)
		n.gathered[from] = inputs[:0]
	}
}

// LeaderCommit returns the commit index in the last message of a leader. Only the loop
// may call it.
func (n *Node) LeaderCommit() paxos.Slot { return n.leaderCommit }

// warnDropped logs a message that this release cannot read. It logs at most once a
// minute for each member, because a newer release may send such a message with every
// heartbeat.
func (n *Node) warnDropped(from uint8, err error) {
	last, now := &n.dropped[from], time.Since(n.started)/time.Minute+1
	if last.Swap(int64(now)) != int64(now) {
		n.logger.Warn("message of a peer dropped", "from", from, "error", err)
	}
}

// sendAll queues messages for the next Dispatch. Only the loop may send the chunk of a snapshot.
func (n *Node) sendAll(messages []paxos.Envelope) {
	for _, e := range messages {
		if n.opts.OnSend != nil {
			n.opts.OnSend(e)
		}
		lane := transport.LaneControl
		if paxos.Bulk(e.Message) {
			lane = transport.LaneBulk
		}
		first, rest := paxos.EncodeEnvelope(e)
		release := n.chunks.sending(e)
		if err := n.transport.Lend(uint8(e.To), lane, release, first, rest...); err != nil {
			n.logger.Error("message for a peer could not be sent", "to", e.To, "error", err)
		}
	}
}

// SendNote sends a few bytes to another member, without an input for either loop. Notes keep their
// order, and may be lost.
func (n *Node) SendNote(to uint8, note []byte) { n.transport.SendNote(to, note) }

// OnNote adds a receiver of all notes, before [Node.Start]. It must not block.
func (n *Node) OnNote(receive func(from uint8, note []byte)) { n.onNote = append(n.onNote, receive) }

func (n *Node) receiveNote(from uint8, note []byte) {
	for _, receive := range n.onNote {
		receive(from, note)
	}
}

// AcceptPeer takes over a connection from another member.
func (n *Node) AcceptPeer(conn net.Conn) { n.transport.Accept(conn) }

// Peers describes the connections to the other members.
func (n *Node) Peers() []transport.PeerStatus { return n.transport.Status() }
