// Package origin makes the commands of a member run once and in order.
//
// An origin is one process of a member. It registers a random id through the log, and numbers
// the runs and commands of its clients. The [Table] in the replicated state executes only the next
// number, so the origin may repeat any command after a failover. docs/dev/protocol.md has the
// argument.
package origin

import "encoding/binary"

// ID names an origin. 0 is invalid.
type ID uint64

// Kind is the meaning of a logged command with a [Head]. The numbers belong to the log format.
type Kind uint8

// The kinds. Those up to Fence, and Whole, use a number of the origin.
const (
	// Command precedes a command of the state machine.
	Command Kind = 1 + iota
	// Refusal precedes the error with which a leader has replaced a command.
	Refusal
	// Void does nothing. It replaces a command whose client no longer waits, or only confirms
	// replies.
	Void
	// Fence prevents the attempts of all earlier waits of the origin.
	Fence
	// Register replaces the member's origin, unless that has changed after the slot Seen.
	Register
	// Attempt precedes a blocking command that the leader tries for a wait of the origin.
	Attempt
	// Mark belongs to no origin. Its slot tells a follower when to answer reads.
	Mark
	// Upload announces a large command. With the length 0 it drops the command's pieces.
	Upload
	// Piece precedes the next bytes of that command.
	Piece
	// Whole precedes an [Ending]. It executes the pieces of an upload as one command.
	Whole
)

// Numbered reports whether the kind uses a number of the origin.
func (k Kind) Numbered() bool { return k <= Fence || k == Whole }

// Head precedes a logged command of an origin. Its encoding, all numbers little-endian:
//
//	 0  tag     1 byte: 0x4F
//	 1  kind    1 byte
//	 2  origin  8 bytes
//	10  number  8 bytes
//	18  seen    8 bytes
//
// A step of a run has the kind [Command] or [Refusal], and its own encoding (run.go). Only a first one has the three numbers.
type Head struct {
	Kind   Kind
	Step   Step
	Origin ID
	// Number counts the origin's commands from 1. In an Attempt it names the wait, in a
	// Register the member, and in an Upload or Piece the upload.
	Number uint64
	// Seen is a slot that the origin has applied, so it has the replies up to there. In an
	// Attempt it is the number of the origin's last Fence, or 0. In an Upload it is the
	// length of the command, and in a Piece the offset.
	Seen uint64
}

const (
	// HeadBytes is the length of an encoded head.
	HeadBytes = 26
	tag       = 0x4F
)

var le = binary.LittleEndian

// Append appends the head and its body. It must not be that of a step.
func (h Head) Append(dst, body []byte) []byte {
	dst = le.AppendUint64(append(dst, tag, byte(h.Kind)), uint64(h.Origin))
	dst = le.AppendUint64(le.AppendUint64(dst, h.Number), h.Seen)
	return append(dst, body...)
}

// Cut splits a logged command into head and body. Without a valid head, ok is false and the
// body is the whole command.
func Cut(command []byte) (h Head, body []byte, ok bool) {
	switch {
	case isStep(command):
		h, body = cutStep(Head{Step: laterStep}, command)
		return h, body, true
	case len(command) < HeadBytes || command[0] != tag:
	case command[1] == kindRun:
		return cutFirstStep(command)
	case Kind(command[1]) >= Command && Kind(command[1]) <= Whole:
		return readHead(Kind(command[1]), command), command[HeadBytes:], true
	}
	return Head{}, command, false
}

func readHead(kind Kind, b []byte) Head {
	return Head{Kind: kind, Origin: ID(le.Uint64(b[2:])), Number: le.Uint64(b[10:]), Seen: le.Uint64(b[18:])}
}

// Missed reports whether the reply to an Attempt is a null, which leaves the wait open.
func Missed(reply []byte) bool { return string(reply) == "_\r\n" }
