package origin

import (
	"diskv/internal/state/clienttag"
)

// Pipeline is a frame in which the releases 0.4 to 0.7 have sent and logged consecutive commands of a connection. They share
// one head, which has the number of the first one:
//
//	head of kind 11 | one or more times: length u16, not 0 | command
//
// Commands that begin with the same [clienttag.Tag] share that too, and the list has them without it:
//
//	head of kind 12 | tag | one or more times: length u16, not 0 | command
//
// The frame means exactly the same as its commands with heads of kind [Command] and consecutive numbers, and the
// state machine sees only those.
type Pipeline struct {
	first  Head
	client clienttag.Tag
	list   []byte
	count  int
}

const (
	// These two are no [Kind], because [Cut] and the table do not know them.
	kindPipeline       = 11
	kindTaggedPipeline = 12

	lengthBytes = 2
)

// ReadPipeline decodes a frame, which the result aliases. ok is false for any other bytes.
func ReadPipeline(frame []byte) (p Pipeline, ok bool) {
	if len(frame) <= HeadBytes || frame[0] != tag || frame[1] != kindPipeline && frame[1] != kindTaggedPipeline {
		return Pipeline{}, false
	}
	p = Pipeline{first: readHead(Command, frame), list: frame[HeadBytes:]}
	if frame[1] == kindTaggedPipeline {
		p.client, p.list = clienttag.Cut(p.list)
		if len(p.client) == 0 || len(p.list) == 0 {
			return Pipeline{}, false
		}
	}
	for rest := p.list; len(rest) > 0; p.count++ {
		command, after := cutPiped(rest)
		if len(command) == 0 {
			return Pipeline{}, false
		}
		rest = after
	}
	return p, true
}

// cutPiped splits off the first command of a list. Both results are empty if it is incomplete.
func cutPiped(list []byte) (command, rest []byte) {
	if len(list) < lengthBytes {
		return nil, nil
	}
	end := lengthBytes + int(le.Uint16(list))
	if end > len(list) {
		return nil, nil
	}
	return list[lengthBytes:end:end], list[end:]
}

// UnpackedBytes returns the length of all commands with heads and tags of their own.
func (p *Pipeline) UnpackedBytes() int {
	return len(p.list) + p.count*(HeadBytes+len(p.client)-lengthBytes)
}

// Unpack appends the commands to a list, each with a head and a tag of its own. It writes their bytes into
// memory, which should have [Pipeline.UnpackedBytes].
func (p *Pipeline) Unpack(commands [][]byte, memory []byte) [][]byte {
	h := p.first
	for body, rest := cutPiped(p.list); len(body) > 0; body, rest = cutPiped(rest) {
		command := append(h.Append(memory[:0], p.client), body...)
		commands = append(commands, command[:len(command):len(command)])
		memory = command[len(command):]
		h.Number++
	}
	return commands
}
