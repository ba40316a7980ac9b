package kv

import (
	"bytes"

	"diskv/internal/resp"
)

// The store replies in RESP3. These flags of a command name its other shape in RESP2.
const (
	shapeShift = 56

	flatPairs     = Flags(resp.FlatPairs) << shapeShift
	nestedPairs   = Flags(resp.NestedPairs) << shapeShift
	nullArrays    = Flags(resp.NullArrays) << shapeShift
	lastNullArray = Flags(resp.LastNullArray) << shapeShift
	// nullArrayWithCount is nullArrays if an argument follows the key.
	nullArrayWithCount Flags = 1 << (shapeShift - 1)
)

func (s *Spec) shape(args [][]byte) resp.Shape {
	if s.Flags&nullArrayWithCount != 0 && len(args) > 2 {
		return resp.NullArrays
	}
	return resp.Shape(s.Flags >> shapeShift)
}

// Reshape returns the reply to the command in its shape for RESP2. The result still needs
// [resp.AppendRESP2].
func (p *Prepared) Reshape(reply []byte) []byte {
	if p.transaction != nil {
		return p.transaction.reshape(reply)
	}
	if p.spec != nil && p.spec.shape(p.Command.Args) != 0 {
		reply, _ = resp.Reshape(make([]byte, 0, len(reply)), reply, p.spec.shape(p.Command.Args))
	}
	return reply
}

func (t *transaction) reshape(reply []byte) []byte {
	end := len(t.commands)
	for end > 0 && t.commands[end-1].spec.shape(t.commands[end-1].args) == 0 {
		end--
	}
	if end == 0 || resp.Kind(reply[0]) != resp.KindArray {
		return reply
	}
	head := bytes.IndexByte(reply, '\n') + 1
	out, rest := append(make([]byte, 0, len(reply)), reply[:head]...), reply[head:]
	for _, c := range t.commands[:end] {
		out, rest = resp.Reshape(out, rest, c.spec.shape(c.args))
	}
	return append(out, rest...)
}
