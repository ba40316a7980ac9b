package origin

import (
	"iter"

	"diskv/internal/state/clienttag"
)

// Pipeline is one frame for consecutive commands of a connection. A head is as long as a small command, and
// each frame passes several queues on its way to the log. So these commands share one head, which has the
// number of the first one:
//
//	head of kind 11 | one or more times: length u16, not 0 | command
//
// Commands that begin with the same [clienttag.Tag] share that too, and the list has them without it:
//
//	head of kind 12 | tag | one or more times: length u16, not 0 | command
//
// The frame means exactly the same as its commands with heads of kind [Command] and consecutive numbers, and the
// state machine sees only those. A leader may therefore take a frame apart, for example to put a blocked pop behind
// a push. An origin may repeat any part of it in another frame, and still each number runs once.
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
	// maxPiped is the length above which a head costs less than the copy in [Pipeline.Unpack].
	maxPiped = 512
)

// FitsPipeline reports whether a command, without its tag, should share a frame.
func FitsPipeline(command []byte) bool { return len(command) > 0 && len(command) <= maxPiped }

// BeginPipeline appends the head of a frame. first is the head of its first command, and client the
// tag of all of them, which may be empty.
func BeginPipeline(dst []byte, first Head, client clienttag.Tag) []byte {
	first.Kind = kindPipeline
	if len(client) > 0 {
		first.Kind = kindTaggedPipeline
	}
	return first.Append(dst, client)
}

// AppendPiped appends a command that [FitsPipeline] to a frame.
func AppendPiped(dst, command []byte) []byte {
	return append(le.AppendUint16(dst, uint16(len(command))), command...)
}

// PipedBytes returns the length that [AppendPiped] adds.
func PipedBytes(command []byte) int { return lengthBytes + len(command) }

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

// Len returns the number of commands.
func (p *Pipeline) Len() int { return p.count }

// UnpackedBytes returns the length of all commands with heads and tags of their own.
func (p *Pipeline) UnpackedBytes() int {
	return len(p.list) + p.count*(HeadBytes+len(p.client)-lengthBytes)
}

// All yields the commands with their indexes, and without heads and the shared tag.
func (p *Pipeline) All() iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		rest := p.list
		for i := range p.count {
			command, after := cutPiped(rest)
			if !yield(i, command) {
				return
			}
			rest = after
		}
	}
}

// Unpack appends the commands to a list, each with a head and a tag of its own. It writes their bytes into
// memory, which should have [Pipeline.UnpackedBytes].
func (p *Pipeline) Unpack(commands [][]byte, memory []byte) [][]byte {
	h := p.first
	for _, body := range p.All() {
		command := append(h.Append(memory[:0], p.client), body...)
		commands = append(commands, command[:len(command):len(command)])
		memory = command[len(command):]
		h.Number++
	}
	return commands
}
