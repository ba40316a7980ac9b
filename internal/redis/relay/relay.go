// Package relay has the protocol between diskvd proxy and a member.
//
// A relay is the connection on which a proxy passes on the commands of one connection of an application. It begins with
// DISKV.RELAY. It then differs from the connection of any other client in these ways:
//
//  1. A command may have a [Prefix], which makes it an operation of a session, or lets it go on waiting. A [Run] does the first for many.
//  2. The member executes nothing behind a reply that [Interrupts], a refused MULTI, or a refused command that is
//     [Prefix.Vital]. It closes the connection, except after [verdict.LongRead]. A write gets that too if an earlier one of its round
//     was refused outside the log.
//  3. The member remembers that it has closed the connection on purpose, and then refuses its token with [CodeDismissed].
//
// A relay has the rights of its login, and no others. docs/dev/protocol.md has the argument for exactly once.
package relay

import (
	"bytes"
	"strconv"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/internal/redis/verdict"
)

// The commands of a proxy.
const (
	// Begin takes a token, which names the application's connection. Its reply is that to DISKV.ROUTES IDENTITY.
	Begin = "DISKV.RELAY"
	// Revoke, as an operation of a session, answers with the kept reply of that operation as a string. If the operation has not
	// been executed, it answers with an integer, and the operation never will be.
	Revoke = "DISKV.REVOKE"
	// Refund is the option of Revoke that puts back the elements which a pop has taken.
	Refund = "REFUND"
)

// GivesUpAfter tells a client that has timed out from one that wants no reply: it closes its connection at least so long after its
// last byte. The shortest default timeout of a library is a second.
const GivesUpAfter = 800 * time.Millisecond

// MaxToken is the largest size of a token in bytes.
const MaxToken = 64

// CodeDismissed is the code of the error for a token whose connection the member has closed on purpose, as for CLIENT KILL.
const CodeDismissed = "DISMISSED"

// Revoked is the reply to a revoked operation. No script can return its code.
const Revoked = "-" + verdict.StaleSeq + " the operation was revoked, and will never be executed\r\n"

// The words of a prefix.
const (
	waitWord      = "DISKV.WAIT"
	operationWord = "DISKV.OP"
	freshWord     = "DISKV.OP.FRESH"
	resumeWord    = "DISKV.RESUME"
	followWord    = "DISKV.FOLLOW"
	awaitedWord   = "DISKV.AWAITED"
	vitalWord     = "DISKV.VITAL"
)

// The largest size of a [Prefix]. A member allows it beyond its limits for a command.
const (
	MaxPrefixArgs  = 7
	MaxPrefixBytes = 144
)

// maxTicket leaves room for the tickets that follow.
const maxTicket = 1 << 62

// Prefix precedes the name of a command:
//
//	[DISKV.RESUME] [DISKV.FOLLOW cursor|DISKV.AWAITED turn|DISKV.VITAL] [DISKV.WAIT milliseconds ticket] [DISKV.OP|DISKV.OP.FRESH session number] name argument ...
type Prefix struct {
	// Resumes ends the refusals after [verdict.LongRead]. The first operation of a relay has it too. That tells the member that the
	// proxy understands this refusal, and acknowledges the replies to reads.
	Resumes bool
	// Vital marks a SELECT on which later writes rely. It excludes a wait and an operation.
	Vital bool

	// Follows makes the member send marks and positions from this subscription on (package resume). It first replays
	// the messages behind Cursor, for all subscriptions of the relay.
	Follows bool
	Cursor  []byte
	// Turn numbers a PUBLISH, unless it is zero. The proxy closes the relay only if it repeats that message elsewhere, or gives it
	// up. The member then drops it, because it would follow later ones of its publisher.
	Turn resume.Turn

	// Millis replaces the timeout of a blocking command, unless it is 0. The member then announces the
	// wait with a push of the ticket and of the IDs of an XREAD.
	Millis int64
	// Ticket is the place in the queue from an earlier announcement, or 0.
	Ticket int64

	// Session and Seq identify the operation. They are empty without one. For EXEC, the operation is the transaction.
	Session []byte
	Seq     uint64
	// Fresh means that this is the only copy of the operation, and that no write follows it. A script may then run as a
	// read, which its session does not remember.
	Fresh bool
}

// Append appends a command with the prefix.
func (p *Prefix) Append(dst []byte, args [][]byte) []byte {
	words := len(args)
	if p.Millis != 0 {
		words += 3
	}
	if p.Seq != 0 {
		words += 3
	}
	if p.Resumes {
		words++
	}
	if p.Follows || p.Turn.Publisher != 0 {
		words += 2
	}
	if p.Vital {
		words++
	}
	dst = resp.AppendArray(dst, words)
	if p.Resumes {
		dst = resp.AppendBulkString(dst, resumeWord)
	}
	if p.Follows {
		dst = resp.AppendBulk(resp.AppendBulkString(dst, followWord), p.Cursor)
	} else if p.Turn.Publisher != 0 {
		var turn [resume.TurnBytes]byte
		dst = resp.AppendBulk(resp.AppendBulkString(dst, awaitedWord), p.Turn.Append(turn[:0]))
	}
	if p.Vital {
		dst = resp.AppendBulkString(dst, vitalWord)
	}
	if p.Millis != 0 {
		dst = resp.AppendBulkString(dst, waitWord)
		dst = appendNumber(appendNumber(dst, p.Millis), p.Ticket)
	}
	if p.Seq != 0 {
		word := operationWord
		if p.Fresh {
			word = freshWord
		}
		dst = resp.AppendBulk(resp.AppendBulkString(dst, word), p.Session)
		dst = appendNumber(dst, int64(p.Seq))
	}
	for _, arg := range args {
		dst = resp.AppendBulk(dst, arg)
	}
	return dst
}

func appendNumber(dst []byte, n int64) []byte {
	var digits [20]byte
	return resp.AppendBulk(dst, strconv.AppendInt(digits[:0], n, 10))
}

// Cut removes the prefix of a command. A malformed one stays, and makes the command unknown.
func Cut(args [][]byte) (p Prefix, rest [][]byte) {
	if len(args) > 1 && string(args[0]) == resumeWord {
		p.Resumes = true
		args = args[1:]
	}
	if len(args) > 2 && string(args[0]) == followWord {
		p.Follows = true
		p.Cursor = args[1]
		args = args[2:]
	} else if len(args) > 2 && string(args[0]) == awaitedWord {
		turn, err := resume.ParseTurn(args[1])
		if err != nil {
			return Prefix{}, args
		}
		p.Turn = turn
		args = args[2:]
	}
	if len(args) > 1 && string(args[0]) == vitalWord {
		p.Vital = true
		return p, args[1:]
	}
	if len(args) > 3 && string(args[0]) == waitWord {
		millis, _ := resp.ParseInt(args[1])
		ticket, ok := resp.ParseInt(args[2])
		if millis <= 0 || !ok || ticket < 0 || ticket > maxTicket {
			return Prefix{}, args
		}
		p.Millis, p.Ticket = millis, ticket
		args = args[3:]
	}
	if len(args) > 3 && (string(args[0]) == operationWord || string(args[0]) == freshWord) {
		seq, _ := resp.ParseInt(args[2])
		if seq <= 0 {
			return Prefix{}, args
		}
		p.Session, p.Seq = args[1], uint64(seq)
		p.Fresh = string(args[0]) == freshWord
		args = args[3:]
	}
	return p, args
}

// Code returns the first word of an error reply, or nothing for another reply.
func Code(reply []byte) string {
	if len(reply) == 0 || reply[0] != '-' {
		return ""
	}
	end := bytes.IndexAny(reply, " \r")
	return string(reply[1:max(end, 1)])
}

// Interrupts reports whether a reply leaves its command to be repeated, or its outcome open.
func Interrupts(reply []byte) bool {
	code := Code(reply)
	return verdict.InvitesRetry(code) || code == verdict.UnknownResult
}
