package sim

import (
	"diskv/paxos"
	"diskv/replica"
)

// copies watches the transfers of snapshots. The network loses, repeats and reorders their messages like all
// others, and the receiver's disk checks the whole file.
type copies struct {
	// offered has the ballot under which a leader has first offered a snapshot to a machine, or referred it to one.
	offered map[offer]paxos.Ballot
}

type offer struct {
	to       *node
	snapshot paxos.SnapshotID
}

// copyLimit returns the setting max-copy-throughput. Some members have one while there are faults.
func (n *node) copyLimit() int64 {
	if n.w.calm || (n.w.seed+uint64(n.host))%8 != 0 {
		return 0
	}
	return 256 << 10
}

// sent notes a message.
func (c *copies) sent(n *node, e paxos.Envelope) {
	if _, refers := e.Message.(paxos.SnapshotReferral); refers {
		n.w.mark("one group: referral to a follower")
	}
}

// delivered marks what happens to the chunks of a copy.
func (c *copies) delivered(p packet, e paxos.Envelope) {
	w := p.to.w
	switch m := e.Message.(type) {
	case paxos.SnapshotReferral:
		c.note(offer{p.to, m.Snapshot}, m.Ballot)
	case paxos.SnapshotAck:
		if m.Gap && m.Offset > 0 {
			w.mark("one group: window sent again")
		}
	case paxos.SnapshotChunk:
		o := offer{p.to, m.Snapshot()}
		c.note(o, m.Ballot)
		part := &p.to.disk.partial
		if len(m.Data) == 0 || part.info != replica.SnapshotInfo(o.snapshot) {
			return
		}
		if m.Offset > uint64(len(part.data)) {
			w.mark("one group: chunk ahead of the disk")
		} else if m.Offset < uint64(len(part.data)) {
			w.mark("one group: chunk repeated")
		}
		if m.Ballot.Replica != e.From {
			w.mark("one group: chunk from a follower")
		}
		if m.Ballot.Replica != c.offered[o].Replica {
			w.mark("one group: copy outlives a leader")
		}
	}
}

func (c *copies) note(o offer, b paxos.Ballot) {
	if c.offered == nil {
		c.offered = map[offer]paxos.Ballot{}
	}
	if _, known := c.offered[o]; !known {
		c.offered[o] = b
	}
}
