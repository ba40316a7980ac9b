package upstream

import (
	"encoding/binary"
	"errors"
	"fmt"

	"diskv/internal/wire"
)

// Kind is the meaning of a [Step]. The numbers belong to the log format.
type Kind uint8

// The kinds.
const (
	// Claim begins the link after the one that it names. It has no number.
	Claim Kind = 1 + iota
	// Down reports a failure in Text, after which the leader tries again.
	Down
	// Stop reports a failure in Text that only the operator can mend.
	Stop
	// Meet has the [State.Siblings] in Text.
	Meet
	// Continue resumes the stream, under the id in Text. Size is the source's own offset.
	Continue
	// Begin starts a full copy of Size bytes, at the id in Text and at Offset.
	Begin
	// Load stages Units in the copy. Offset counts the bytes of the RDB so far. Size is the number of
	// keys at the source, or 0.
	Load
	// Switch replaces the data by the copy. Offset is the database in which the stream begins,
	// and Size is the source's own offset.
	Switch
	// Apply executes Units of the stream. Size is the source's own offset.
	Apply
	// Discard drops the old keys during a copy that has no room beside them. It exists from feature level 0.3 on.
	Discard
)

var kindWords = [...]string{"", "claim", "down", "stop", "meet", "continue", "begin", "load", "switch", "apply", "discard"}

func (k Kind) String() string { return kindWords[k] }

// Step is a log entry of a link. Its encoding, all numbers little-endian:
//
//	 0  tag        1 byte: 0x82
//	 1  kind       1 byte
//	 2  link       8 bytes
//	10  number     8 bytes
//	18  MaxValue   4 bytes
//	22  Databases  1 byte
//	23  offset     8 bytes
//	31  size       8 bytes
//	39  text       4 bytes of length, bytes
//	    units      up to the end: 4 bytes of length in the stream, 4 bytes of count, and for
//	               each command 4 bytes of count and its arguments, each 4 bytes of length, bytes
type Step struct {
	Kind   Kind
	Link   uint64
	Number uint64 // within the link, from 1
	// MaxValue and Databases are the leader's limits, as in a client's command.
	MaxValue     uint32
	Databases    uint8
	Offset, Size int64
	Text         string
	Units        []Unit
}

// Unit is a piece of the stream that takes effect as a whole: a command, a transaction, or a
// heartbeat without commands.
type Unit struct {
	Length   uint32 // bytes in the stream; 0 in a copy
	Commands [][][]byte
}

const (
	stepTag  = 0x82
	stepHead = 43
)

// IsStep reports whether a command in the log is a step.
func IsStep(command []byte) bool { return len(command) > 0 && command[0] == stepTag }

// Append appends the encoding of the unit. It may follow the encoding of a step, and then belongs to it.
func (u *Unit) Append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, u.Length)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(u.Commands)))
	for _, args := range u.Commands {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(args)))
		for _, arg := range args {
			dst = wire.AppendLong(binary.LittleEndian.AppendUint32(dst, uint32(len(arg))), arg)
		}
	}
	return dst
}

// Encode returns the step as a command for the log. more holds further units, encoded.
func (s *Step) Encode(more []byte) []byte {
	dst := append(make([]byte, 0, stepHead+len(s.Text)+len(more)), stepTag, byte(s.Kind))
	dst = binary.LittleEndian.AppendUint64(dst, s.Link)
	dst = binary.LittleEndian.AppendUint64(dst, s.Number)
	dst = append(binary.LittleEndian.AppendUint32(dst, s.MaxValue), s.Databases)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(s.Offset))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(s.Size))
	dst = wire.AppendBytes(dst, []byte(s.Text))
	for i := range s.Units {
		dst = s.Units[i].Append(dst)
	}
	return wire.AppendLong(dst, more)
}

var errStep = errors.New("invalid step")

// DecodeStep is the inverse of [Step.Encode]. The arguments alias b.
func DecodeStep(b []byte) (Step, error) {
	in := wire.NewReader(b)
	tag := in.Uint8()
	s := Step{
		Kind: Kind(in.Uint8()), Link: in.Uint64(), Number: in.Uint64(), MaxValue: in.Uint32(), Databases: in.Uint8(),
		Offset: in.Int64(), Size: in.Int64(), Text: string(in.Bytes(MaxText)),
	}
	switch {
	case tag != stepTag || s.Kind < Claim || s.Kind > Discard || s.Offset < 0 || s.Size < 0:
		in.Fail(errStep)
	case s.Text == "" && (s.Kind == Continue || s.Kind == Begin):
		in.Fail(errStep)
	case s.Kind == Load || s.Kind == Apply:
		s.readUnits(in)
	}
	if err := in.Close(); err != nil {
		return Step{}, fmt.Errorf("decode step: %w", err)
	}
	return s, nil
}

// readUnits reads the rest of the input. All units share two lists, which saves allocations.
func (s *Step) readUnits(in *wire.Reader) {
	var commands [][][]byte
	var words [][]byte
	for in.Len() > 0 && in.Err() == nil {
		length, n := in.Uint32(), in.Count(8)
		if s.Kind == Load && n != 1 {
			in.Fail(errStep)
		}
		for range n {
			count := in.Count(4)
			if count == 0 {
				in.Fail(errStep)
				return
			}
			for range count {
				words = append(words, in.Bytes(in.Len()))
			}
			commands = append(commands, words[len(words)-count:len(words):len(words)])
		}
		s.Units = append(s.Units, Unit{length, commands[len(commands)-n : len(commands) : len(commands)]})
	}
}
