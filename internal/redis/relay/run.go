package relay

import (
	"bytes"

	"diskv/internal/redis/resp"
)

// With a [Prefix] for each operation, a pipeline would have twice its bytes and arguments. So one head numbers a run of commands,
// which then travel as the application has sent them:
//
//	DISKV.RUN session number count
//
// The head has no reply. It is no prefix, because the member skips a command that is too large, and the others would then lack their numbers.
//
// Each of the next count commands takes the next number, whatever becomes of it. So the two sides agree on every number. Only a command
// that goes through the log uses its number, and a message never does.

const runWord = "DISKV.RUN"

// Run numbers the next commands of a relay. Members know it from release 0.8 on.
type Run struct {
	Session  []byte
	Seq      uint64 // of the next command
	Commands int    // that are left
}

// Append appends the head of the run.
func (r *Run) Append(dst []byte) []byte {
	dst = resp.AppendBulk(resp.AppendBulkString(resp.AppendArray(dst, 4), runWord), r.Session)
	return appendNumber(appendNumber(dst, int64(r.Seq)), int64(r.Commands))
}

// Begin replaces the run if a command is a head. A malformed one is an unknown command.
func (r *Run) Begin(args [][]byte) (isHead bool) {
	if len(args) != 4 || string(args[0]) != runWord {
		return false
	}
	seq, _ := resp.ParseInt(args[2])
	count, _ := resp.ParseInt(args[3])
	if seq <= 0 || count <= 0 || count > RoundSize || !SameRound(uint64(seq), uint64(seq)+uint64(count)-1) {
		return false
	}
	*r = Run{Session: bytes.Clone(args[1]), Seq: uint64(seq), Commands: int(count)}
	return true
}

// Cut is [Cut] for the next command of the relay. It adds the operation of a command in the run.
func (r *Run) Cut(args [][]byte) (p Prefix, rest [][]byte) {
	p, rest = Cut(args)
	if r.Commands > 0 && p.Seq == 0 && p.Turn.Publisher == 0 {
		p.Session, p.Seq = r.Session, r.Seq
	}
	r.Skip()
	return p, rest
}

// Skip takes the number of the next command, if that is in the run.
func (r *Run) Skip() {
	if r.Commands > 0 {
		r.Seq++
		r.Commands--
	}
}
