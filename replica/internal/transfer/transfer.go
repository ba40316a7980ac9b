// Package transfer copies a snapshot with its value files to a member that needs slots which the leader's log no longer holds.
//
// The copy is one string of bytes. A [Sender] streams it, and a [Receiver] answers with the offset that its disk wants next. So a
// lost chunk or a restart costs only the missing part. A window of chunks is in flight, because a round trip for each would limit
// the throughput by the distance.
//
// The leader's CPU is the scarce one, and leaders change. So the leader may refer the member to a follower, and any source goes on
// whoever leads. The standings, which all members send each second, tell each of them who copies what from whom.
//
//	leader    -- referral -->  receiver
//	receiver  -- standing -->  all: they keep the log after the snapshot, and the source begins
//	source    --- chunks --->  receiver
//	receiver  -- installed ->  source and leader
//
// Invariants:
//  1. A copy begins only with an offer or a referral of the receiver's leader.
//  2. A leader refers only to a snapshot whose member has had the leader's own digest at that slot or a later one.
//     A new leader also refers to a running copy, which an earlier leader has confirmed in that way, or has sent itself.
//  3. The disk gets the bytes of a copy in order, one write at a time.
//  4. Neither end holds much more than [Facts.Window] bytes.
package transfer

import (
	"time"

	"diskv/paxos"
)

const (
	// ReadBytes is the size of one read at the source.
	ReadBytes = 4 * chunkBytes
	// chunkBytes fits into one frame of the transport, so that the receiver need not join frames.
	chunkBytes = 252 << 10
	// ResendAfter is the silence after which a source repeats its offer, and a leader its referral.
	ResendAfter = time.Second
	// Timeout is the time without progress after which a transfer ends.
	Timeout = 30 * time.Second
	// AliveFor is the silence after which a member no longer counts as a source.
	AliveFor = 3 * time.Second

	// A window has this share of --max-memory, within these bounds. The largest carries 800 MiB/s over a round trip of 40 ms.
	memoryShare            = 16
	leastWindow, maxWindow = 2 << 20, 32 << 20
)

// Window returns [Facts.Window] for a member with a memory limit; 0: it has none.
func Window(memoryLimit uint64) int64 {
	if memoryLimit == 0 {
		return maxWindow
	}
	return int64(min(max(memoryLimit/memoryShare, leastWindow), maxWindow))
}

// Outbox takes the effects of a [Sender] or a [Receiver].
type Outbox struct {
	Send  func(paxos.ReplicaID, paxos.Message)
	Read  func(to paxos.ReplicaID, slot paxos.Slot, offset int64, limit int) // [Sender.OnRead] answers
	Write func(s paxos.SnapshotID, offset int64, data []byte, paced bool)    // [Receiver.Written] answers
	Event func(text string, attrs ...any)
	Warn  func(text string, attrs ...any)
}

// Facts describe the member at the time of a call.
type Facts struct {
	Now     time.Duration
	Self    paxos.ReplicaID
	Others  paxos.Members
	Silent  paxos.Members // those that have not answered this leader for [AliveFor]
	Ballot  paxos.Ballot  // promised
	Leading bool
	Applied paxos.Slot

	Window int64 // bytes in flight
	Limit  int64 // bytes per second; 0: none
	Busy   bool  // the group or this member serves requests

	Newest  paxos.SnapshotID
	Sound   bool  // the member votes, and knows of no fault in its state or on its disk
	MayPin  bool  // its disk has space to keep an older snapshot than Newest
	Written int64 // bytes that its log has got so far
	MaxLog  int64 // bytes of log that it keeps for a transfer
}
