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
	ranges  []originRange // the newest last
	replies []byte        // of the batch that is being applied, each with its length
	askAt   time.Duration

	inNumberedRun bool // the last run has an origin
}

// originRange is a range of applied slots in which all batches have the same origin.
type originRange struct {
	origin      paxos.Ballot
	first, last paxos.Slot
	replies     [][]byte // of the last slots of the range
	bytes       int
}

const (
	maxOriginRanges = 8
	// maxRangeBytes limits the replies of a range, with receiptOverhead for each slot.
	maxRangeBytes   = 1 << 20
	receiptOverhead = 128
	// receiptInterval is the time between two requests for the same receipt.
	receiptInterval = 100 * time.Millisecond
)

// noteReply adds a reply to the receipt of the present slot. It stops beyond
// maxRangeBytes, because noteSlot drops such a receipt.
func (rc *receipts) noteReply(h origin.Head, reply []byte) {
	if h.Step.IsFirst() {
		rc.inNumberedRun = h.Origin != 0
	}
	if h.Step != 0 && rc.inNumberedRun || h.Origin != 0 && h.Kind.Numbered() {
		reply = nil // the table of origins keeps it, and no leader waits for it
	}
	if room := maxRangeBytes - len(rc.replies); room > 0 {
		rc.replies = wire.AppendBytes(rc.replies, reply[:min(len(reply), room)])
	}
}

// noteSlot completes the receipt of a slot. origin is zero unless the slot has a batch.
func (rc *receipts) noteSlot(s paxos.Slot, origin paxos.Ballot) {
	if n := len(rc.ranges); n == 0 || rc.ranges[n-1].last+1 != s || origin.Valid() && origin != rc.ranges[n-1].origin {
		rc.ranges = append(slices.Delete(rc.ranges, 0, max(n+1-maxOriginRanges, 0)), originRange{origin: origin, first: s})
	}
	span := &rc.ranges[len(rc.ranges)-1]
	span.last, span.replies = s, append(span.replies, bytes.Clone(rc.replies))
	span.bytes += receiptOverhead + len(rc.replies)
	for span.bytes > maxRangeBytes {
		span.bytes -= receiptOverhead + len(span.replies[0])
		span.replies[0] = nil
		span.replies = span.replies[1:]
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
	for _, span := range r.receipts.ranges {
		switch i := len(span.replies) - 1 - int(span.last-m.Slot); {
		case m.Slot < span.first || m.Slot > span.last:
		case span.origin != m.Origin:
			r.out.send(from, paxos.Receipt{Slot: m.Slot, Origin: m.Origin})
		case i >= 0 && !r.StateDiffers():
			r.out.send(from, paxos.Receipt{Slot: m.Slot, Origin: m.Origin, Replies: span.replies[i]})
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
		if reply := replies.Bytes(maxRangeBytes); replies.Err() == nil {
			r.answerFromReceipt(m.Slot, p, i, reply)
		}
	}
	r.proposals.end(m.Slot, Unknown)
}
