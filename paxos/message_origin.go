package paxos

import (
	"fmt"

	"diskv/internal/wire"
)

// With these messages a follower serves its own clients. They need feature level 0.2.

// Stream names the place of a message in the ordered exchange between an origin and a leader.
// A gap ends the round.
type Stream struct {
	Ballot Ballot // of the leader
	Origin uint64
	Round  uint64 // grows with each new beginning
	Seq    uint64 // counts the sender's messages of the round from 0
}

// Requests carries the requests of an origin to the leader. Without any it only asks whether
// the round still lasts.
type Requests struct {
	Stream
	List []Request
}

// Request is a command or a step of a wait.
type Request struct {
	Kind    RequestKind
	Wait    uint64 // number of the wait
	Fence   uint64 // of RequestWait: number of the origin's last fence
	Ticket  int64  // of RequestWait: its place at an earlier leader, or 0
	Command []byte
}

// RequestKind is the kind of a Request, on the wire.
type RequestKind uint8

// The kinds of requests.
const (
	RequestFirst  RequestKind = 1 // the first command of a pipeline
	RequestNext   RequestKind = 2 // belongs into the slot of the command before it
	RequestWait   RequestKind = 3 // a blocking command
	RequestLeave  RequestKind = 4 // ends a wait
	RequestExpire RequestKind = 5 // ends a wait after its timeout
)

// Notices tells an origin about its waits, or that the round has ended.
type Notices struct {
	Stream
	Ended bool
	List  []Notice
}

// Notice is an event of a wait that the log does not show.
type Notice struct {
	Kind   NoticeKind
	Wait   uint64
	Ticket int64  // of NoticeBlocked
	Reply  []byte // of NoticeLeft; may be empty
}

// NoticeKind is the kind of a Notice, on the wire.
type NoticeKind uint8

// The kinds of notices. After the last two, the wait has taken nothing and never will.
const (
	NoticeBlocked NoticeKind = 1
	NoticeLeft    NoticeKind = 2
	NoticeDropped NoticeKind = 3 // an attempt could not be proposed
)

// ReadRequest asks the leader for the slot that a follower must apply before it answers reads.
// Like a HeartbeatAck, it confirms that the sender had promised no ballot above Ballot.
type ReadRequest struct {
	Ballot Ballot
	ID     uint64
	Settle bool // the reads need a slot with the leader's present time
}

// ReadIndex answers a ReadRequest.
type ReadIndex struct {
	ReadRequest
	Slot Slot
	Time int64 // the leader's log time, in ns
}

// Samples tells the leader about reads at a follower. The state machine defines the format.
type Samples struct{ List []byte }

// Working tells a follower that its requests wait for a long command at the leader.
type Working struct{ Ballot Ballot }

const (
	kindRequests    messageKind = 24
	kindNotices     messageKind = 25
	kindReadRequest messageKind = 26
	kindReadIndex   messageKind = 27
	kindSamples     messageKind = 28
	kindWorking     messageKind = 29
)

func (Requests) kind() messageKind    { return kindRequests }
func (Notices) kind() messageKind     { return kindNotices }
func (ReadRequest) kind() messageKind { return kindReadRequest }
func (ReadIndex) kind() messageKind   { return kindReadIndex }
func (Samples) kind() messageKind     { return kindSamples }
func (Working) kind() messageKind     { return kindWorking }

// append appends ballot | origin u64 | round u64 | seq u64.
func (s Stream) append(dst []byte) []byte {
	return le.AppendUint64(le.AppendUint64(le.AppendUint64(AppendBallot(dst, s.Ballot), s.Origin), s.Round), s.Seq)
}

func readStream(r *wire.Reader) Stream {
	return Stream{ReadBallot(r), r.Uint64(), r.Uint64(), r.Uint64()}
}

// maxRequestHead is the most bytes of a request beside its command.
const maxRequestHead = 1 + 3*8 + 4

// append appends stream | count u32 | for each request:
//
//	kind u8 | from RequestWait on: wait u64, fence u64, ticket i64 | command u32 + bytes
func (m Requests) append(dst []byte) []byte {
	dst = le.AppendUint32(m.Stream.append(dst), uint32(len(m.List)))
	for _, q := range m.List {
		dst = append(dst, byte(q.Kind))
		if q.Kind >= RequestWait {
			dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, q.Wait), q.Fence), uint64(q.Ticket))
		}
		dst = wire.AppendBytes(dst, q.Command)
	}
	return dst
}

func readRequests(r *wire.Reader) Requests {
	m := Requests{Stream: readStream(r)}
	if n := r.Count(1 + 4); n > 0 {
		m.List = make([]Request, n)
	}
	for i := range m.List {
		q := &m.List[i]
		q.Kind = RequestKind(r.Uint8())
		if q.Kind < RequestFirst || q.Kind > RequestExpire {
			r.Fail(fmt.Errorf("%w: request of kind %d", wire.ErrBadValue, q.Kind))
			break
		}
		if q.Kind >= RequestWait {
			q.Wait, q.Fence, q.Ticket = r.Uint64(), r.Uint64(), r.Int64()
		}
		q.Command = r.Bytes(MaxValueBytes)
	}
	return m
}

// append appends stream | ended u8 | count u32 | for each notice:
//
//	kind u8 | wait u64 | ticket i64 | reply u32 + bytes
func (m Notices) append(dst []byte) []byte {
	dst = le.AppendUint32(wire.AppendBool(m.Stream.append(dst), m.Ended), uint32(len(m.List)))
	for _, n := range m.List {
		dst = le.AppendUint64(le.AppendUint64(append(dst, byte(n.Kind)), n.Wait), uint64(n.Ticket))
		dst = wire.AppendBytes(dst, n.Reply)
	}
	return dst
}

func readNotices(r *wire.Reader) Notices {
	m := Notices{Stream: readStream(r), Ended: r.Bool()}
	for range r.Count(1 + 8 + 8 + 4) {
		n := Notice{NoticeKind(r.Uint8()), r.Uint64(), r.Int64(), r.Bytes(MaxValueBytes)}
		if n.Kind < NoticeBlocked || n.Kind > NoticeDropped {
			r.Fail(fmt.Errorf("%w: notice of kind %d", wire.ErrBadValue, n.Kind))
			break
		}
		m.List = append(m.List, n)
	}
	return m
}

// append appends ballot | id u64 | settle u8.
func (m ReadRequest) append(dst []byte) []byte {
	return wire.AppendBool(le.AppendUint64(AppendBallot(dst, m.Ballot), m.ID), m.Settle)
}

func readReadRequest(r *wire.Reader) ReadRequest {
	return ReadRequest{ReadBallot(r), r.Uint64(), r.Bool()}
}
