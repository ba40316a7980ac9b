package kv

import (
	"bytes"

	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
	"diskv/shard"
)

// Most commands of a pipeline repeat an earlier one with another key or value. Nearly all that [Prepare] finds out follows from
// the name and the number of arguments. So such a repetition needs no [Prepared] of its own. None of this is meant for embedding.

// unrepeatable has the flags of commands about which more depends on the arguments.
const unrepeatable = Admin | PubSub | Blocking | command.RunsScript | command.AllKeys | command.QueryOnly | command.Moves

// IsRepeatedBy reports whether a command has the name and the number of arguments of p, which is an ordinary command on one key.
func (p *Prepared) IsRepeatedBy(args [][]byte) bool {
	own := p.Command.Args
	if len(args) != len(own) || !bytes.Equal(args[0], own[0]) {
		return false
	}
	s := p.spec
	return s == p.Spec && s != nil && command.HasOneKey(s) && s.Flags&unrepeatable == 0
}

// AcceptsRepetition reports whether the arguments of a repetition are valid, and p is true of it apart from the key and the shard.
func (s *Scratch) AcceptsRepetition(p *Prepared, args [][]byte) bool {
	spec := p.spec
	if len(args[1]) > MaxKey || command.Values(spec, args) != p.Values {
		return false
	}
	if p.Write && spec.IsOftenIdle(args) != spec.IsOftenIdle(p.Command.Args) {
		return false
	}
	needed, refusal := s.checkOptions(spec, args, p.Shard)
	return len(refusal) == 0 && needed <= p.Level
}

// AppendRepetition appends the encoding of a repetition, given that of p.
func (p *Prepared) AppendRepetition(dst, encoded []byte, args [][]byte) []byte {
	dst = append(dst, headOf(encoded, p.Command.Args)...)
	for _, arg := range args[1:] {
		dst = wire.AppendBytes(dst, arg)
	}
	return dst
}

// headOf returns the encoding of a command without counts of subscribers, up to the first argument after the name.
func headOf(encoded []byte, args [][]byte) []byte {
	end := len(encoded)
	for _, arg := range args[1:] {
		end -= request.MinEncodedArg + len(arg)
	}
	return encoded[:end]
}

// Repeat turns p into an accepted repetition.
func (p *Prepared) Repeat(args [][]byte) {
	p.Command.Args = args
	p.Key = args[1]
	p.Shard = shard.Of(p.Key)
}

// ReshapeRepetition is [Prepared.Reshape] for the reply to a repetition.
func (p *Prepared) ReshapeRepetition(args [][]byte, reply []byte) []byte {
	return reshape(p.spec, args, reply)
}
