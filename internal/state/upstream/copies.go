package upstream

import (
	"encoding/binary"
	"errors"

	"diskv/internal/wire"
)

// Copies describes the full copies that a group has begun. Each one makes the source fork and send all its
// data. A count of the complete ones would hide a copy that begins again and again.
type Copies struct {
	Begun uint64
	Cause string // of the last one; empty for the first
	Keys  int64  // at the source when the last one began; 0: unknown
	// Awaited means that the group has dropped its keys for a copy, and has completed none since.
	Awaited  bool
	complete uint64 // State.FullCopies at that time
}

// ErrAwaited refuses whatever would pass the missing keys on as an empty database; see [Copies.Awaited].
var ErrAwaited = errors.New("the group has dropped its keys for a full copy of its source, which is not whole yet")

// CountCopy records the steps of a full copy, each before it changes the state.
func (s *State) CountCopy(step *Step) {
	switch c := &s.Copies; {
	case step.Kind == Begin:
		s.beginCopy(step)
	case step.Kind == Load && c.Begun > 0:
		c.Keys = step.Size
	}
}

func (s *State) beginCopy(step *Step) {
	open := s.Copies.Begun > 0 && s.Copies.complete == s.FullCopies
	c := Copies{Begun: max(s.Copies.Begun, s.FullCopies) + 1, complete: s.FullCopies, Awaited: s.Copies.Awaited}
	switch {
	case c.Begun == 1:
	case open && s.Problem != "":
		c.Cause = Line("the copy before it has failed: " + s.Problem)
	case open:
		c.Cause = "the group got another leader or source during the copy before it"
	case s.ID == "":
		c.Cause = "the group had refused a part of the stream"
	case s.ID == step.Text:
		c.Cause = "the source no longer had the missing part of its stream: raise its repl-backlog-size"
	default:
		c.Cause = "the source has another history, as after a restart"
	}
	s.Copies = c
}

// Share returns the progress of the present copy, from 0 to 1. A source that sends from memory names
// no size, so then its keys count.
func (s *State) Share(stagedKeys int) float64 {
	done, total := s.Copy.Loaded, s.Copy.Size
	if total == 0 {
		done, total = int64(stagedKeys), s.Copies.Keys
	}
	return float64(min(done, total)) / float64(max(total, 1))
}

// append appends nothing for the zero value, and otherwise begun u64 | keys i64 | complete u64 | cause u32 + bytes |
// awaited u8.
func (c *Copies) append(dst []byte) []byte {
	if c.Begun == 0 {
		return dst
	}
	dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, c.Begun), uint64(c.Keys))
	return wire.AppendBool(wire.AppendBytes(binary.LittleEndian.AppendUint64(dst, c.complete), []byte(c.Cause)), c.Awaited)
}

func (c *Copies) bytes() int {
	if c.Begun == 0 {
		return 0
	}
	return 3*8 + 4 + len(c.Cause) + 1
}

func readCopies(in *wire.Reader) (c Copies) {
	if in.Len() == 0 {
		return c
	}
	c = Copies{Begun: in.Uint64(), Keys: in.Int64(), complete: in.Uint64(), Cause: string(in.Bytes(MaxText)), Awaited: in.Bool()}
	if c.Begun == 0 || c.Keys < 0 {
		in.Fail(errState)
	}
	return c
}
