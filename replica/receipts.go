package replica

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"diskv/internal/state/origin"
	"diskv/internal/wire"
	"diskv/paxos"
)

// receipts keeps the outcomes of the last slots of recent leaders, in memory only.
//
// A deposed leader usually learns the outcomes of its proposals by applying their
// slots. A snapshot has the effects of these slots, but not the replies. So a member
// that catches up by a snapshot asks the others for receipts.
type receipts struct {
	runs    []originRun // the newest last
	replies []byte      // of the batch that is being applied, each with its length
	askAt   time.Duration
}

// originRun is a range of applied slots in which all batches have the same origin.
type originRun struct {
	origin      paxos.Ballot
	first, last paxos.Slot
	replies     [][]byte // of the last slots of the range
	bytes       int
}

const (
	maxOriginRuns = 8
	// maxRunBytes limits the replies of a run, with receiptOverhead for each slot.
	maxRunBytes     = 1 << 20
	receiptOverhead = 128
	// receiptInterval is the time between two requests for the same receipt.
	receiptInterval = 100 * time.Millisecond
)

// noteReply adds a reply to the receipt of the present slot. It stops beyond
// maxRunBytes, because noteSlot drops such a receipt.
func (rc *receipts) noteReply(command, reply []byte) {
	if h, _, ok := origin.Cut(command); ok && h.Kind.Numbered() {
		reply = nil // the table of origins keeps it, and no leader waits for it
	}
	if room := maxRunBytes - len(rc.replies); room > 0 {
		rc.replies = wire.AppendBytes(rc.replies, reply[:min(len(reply), room)])
	}
}

// noteSlot completes the receipt of a slot. origin is zero unless the slot has a batch.
func (rc *receipts) noteSlot(s paxos.Slot, origin paxos.Ballot) {
	if n := len(rc.runs); n == 0 || rc.runs[n-1].last+1 != s || origin.Valid() && origin != rc.runs[n-1].origin {
		rc.runs = append(slices.Delete(rc.runs, 0, max(n+1-maxOriginRuns, 0)), originRun{origin: origin, first: s})
	}
	run := &rc.runs[len(rc.runs)-1]
	run.last, run.replies = s, append(run.replies, bytes.Clone(rc.replies))
	run.bytes += receiptOverhead + len(rc.replies)
	for run.bytes > maxRunBytes {
		run.bytes -= receiptOverhead + len(run.replies[0])
		run.replies[0] = nil
		run.replies = run.replies[1:]
	}
	rc.replies = rc.replies[:0]
}

// tickReceipts asks for the outcomes of the proposals that a snapshot covers.
func (r *Replica) tickReceipts() {
	if r.now.Mono < r.receipts.askAt {
		return
	}
	r.receipts.askAt = r.now.Mono + receiptInterval
	covered := max(r.core.Applied(), r.download.Offer().Snapshot.Slot) // the transfer may outlast the requests
	for _, s := range slices.Sorted(maps.Keys(r.proposals.waiting)) {
		if s <= covered {
			r.out.broadcast(r.others(), paxos.ReceiptRequest{Slot: s, Origin: r.proposals.waiting[s].origin})
		}
	}
}

// onReceiptRequest answers if this replica knows the outcome.
func (r *Replica) onReceiptRequest(from paxos.ReplicaID, m paxos.ReceiptRequest) {
	for _, run := range r.receipts.runs {
		switch i := len(run.replies) - 1 - int(run.last-m.Slot); {
		case m.Slot < run.first || m.Slot > run.last:
		case run.origin != m.Origin:
			r.out.send(from, paxos.Receipt{Slot: m.Slot, Origin: m.Origin})
		case i >= 0 && !r.StateDiffers():
			r.out.send(from, paxos.Receipt{Slot: m.Slot, Origin: m.Origin, Replies: run.replies[i]})
		}
	}
}

// onReceipt answers the commands of a proposal.
func (r *Replica) onReceipt(m paxos.Receipt) {
	p := r.proposals.waiting[m.Slot]
	if p == nil || p.origin != m.Origin {
		return
	}
	if len(m.Replies) == 0 {
		r.proposals.end(m.Slot, NotLeader)
		return
	}
	replies := wire.NewReader(m.Replies)
	for i := range p.tokens {
		if reply := replies.Bytes(maxRunBytes); replies.Err() == nil {
			r.answerFromReceipt(m.Slot, p, i, reply)
		}
	}
	r.proposals.end(m.Slot, Unknown)
}
