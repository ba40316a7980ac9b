package kv

import (
	"bytes"

	"diskv/internal/resp"
	"diskv/kv/internal/command"
)

// Reshape returns the reply to the command in its shape for RESP2. The result still needs
// [resp.AppendRESP2].
func (p *Prepared) Reshape(reply []byte) []byte {
	if p.transaction != nil {
		return p.transaction.reshape(reply)
	}
	if p.spec != nil && command.Shape(p.spec, p.Command.Args) != 0 {
		reply, _ = resp.Reshape(make([]byte, 0, len(reply)), reply, command.Shape(p.spec, p.Command.Args))
	}
	return reply
}

func (t *transaction) reshape(reply []byte) []byte {
	end := len(t.commands)
	for end > 0 && command.Shape(t.commands[end-1].spec, t.commands[end-1].args) == 0 {
		end--
	}
	if end == 0 || resp.Kind(reply[0]) != resp.KindArray {
		return reply
	}
	head := bytes.IndexByte(reply, '\n') + 1
	out, rest := append(make([]byte, 0, len(reply)), reply[:head]...), reply[head:]
	for _, c := range t.commands[:end] {
		out, rest = resp.Reshape(out, rest, command.Shape(c.spec, c.args))
	}
	return append(out, rest...)
}

// Converter returns the converter for the reply to the command, if that arrives in parts.
func (p *Prepared) Converter() resp.Converter {
	return converterFor(p.spec, p.transaction, p.Command.Args)
}

func converterFor(spec *Spec, t *transaction, args [][]byte) (c resp.Converter) {
	if t == nil {
		if spec != nil {
			c.Shape = command.Shape(spec, args)
		}
		return c
	}
	for _, inner := range t.commands {
		c.Inner = append(c.Inner, command.Shape(inner.spec, inner.args))
	}
	return c
}
