package upstream

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"diskv/internal/redis/resp"
)

// ErrStream marks a fault in the content of a stream, which another connection would repeat.
var ErrStream = errors.New("the source has sent")

// ErrTooLarge marks the [ErrStream] of a unit above the limit.
var ErrTooLarge = errors.New("raise --max-value-bytes")

// Stream divides the commands of a source into units. Unlike a reader for clients it counts every
// byte, because the offset depends on that.
type Stream struct {
	// Translate replaces each command before the stream looks at it. It may be nil.
	Translate func(args [][]byte) [][]byte

	in    *bufio.Reader
	limit int // on the length of a unit in bytes

	length int      // of the present unit
	words  [][]byte // of the present unit
	arena  []byte   // holds its short words
	unit   Unit
}

// arenaBytes is the memory for short arguments that a stream reuses.
const arenaBytes = 64 << 10

// NewStream returns a stream whose units have at most limit bytes.
func NewStream(in *bufio.Reader, limit int) *Stream {
	return &Stream{in: in, limit: limit, arena: make([]byte, 0, arenaBytes)}
}

// Next returns the next unit, which is valid until the next call. asks means that the source
// wants to hear the offset after this unit.
func (s *Stream) Next() (u *Unit, asks bool, err error) {
	clear(s.words)
	clear(s.unit.Commands)
	s.length = 0
	s.words = s.words[:0]
	s.arena = s.arena[:0]
	s.unit.Commands = s.unit.Commands[:0]
	for open := false; ; {
		args, err := s.command()
		if err == nil && s.Translate != nil {
			args = s.Translate(args)
		}
		switch {
		case err != nil:
			return nil, false, err
		case len(args) == 0 || is(args[0], "PING"):
		case is(args[0], "REPLCONF"):
			asks = asks || len(args) > 1 && is(args[1], "GETACK")
		case is(args[0], "MULTI"):
			open = true
		case is(args[0], "EXEC"): // Redis 6.2 may send it alone, and its replicas go on
			open = false
		case is(args[0], "DISCARD"):
			open, s.unit.Commands = false, s.unit.Commands[:0]
		default:
			s.unit.Commands = append(s.unit.Commands, args)
		}
		if !open {
			s.unit.Length = uint32(s.length)
			return &s.unit, asks, nil
		}
	}
}

func is(arg []byte, word string) bool {
	return len(arg) == len(word) && bytes.EqualFold(arg, []byte(word))
}

// command reads an array of strings. An empty line has no arguments.
func (s *Stream) command() (args [][]byte, err error) {
	first := len(s.words)
	count, err := s.head('*')
	for ; count > 0 && err == nil; count-- {
		var n int
		n, err = s.head('$')
		if err != nil {
			break
		}
		if n > s.limit-s.length {
			return nil, s.tooLarge(s.words[first:])
		}
		err = s.word(n)
	}
	return slices.Clip(s.words[first:]), err
}

// head reads a line with a number after a mark.
func (s *Stream) head(mark byte) (int, error) {
	line, err := s.in.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		return 0, err
	}
	s.length += len(line)
	text := bytes.TrimRight(line, "\r\n")
	if len(text) == 0 && mark == '*' && s.length <= s.limit {
		return 0, nil
	}
	digits, marked := bytes.CutPrefix(text, []byte{mark})
	n, ok := resp.ParseInt(digits)
	if !marked || !ok || n < 0 {
		return 0, fmt.Errorf("%w %q instead of a command", ErrStream, text[:min(len(text), 32)])
	}
	return int(n), nil
}

// word reads an argument of n bytes.
func (s *Stream) word(n int) error {
	var b []byte
	if used := len(s.arena); used+n+2 <= cap(s.arena) {
		s.arena = s.arena[:used+n+2]
		b = s.arena[used:]
	} else {
		b = make([]byte, n+2)
	}
	if _, err := io.ReadFull(s.in, b); err != nil {
		return err
	}
	if string(b[n:]) != "\r\n" {
		return fmt.Errorf("%w an argument that is longer than announced", ErrStream)
	}
	s.length, s.words = s.length+len(b), append(s.words, b[:n:n])
	return nil
}

// tooLarge returns the error for a unit above the limit. args begin its last command.
func (s *Stream) tooLarge(args [][]byte) error {
	what := "a command"
	if len(args) > 0 {
		what = Describe(args)
	}
	if len(s.unit.Commands) > 0 {
		what = "a transaction with " + what
	}
	return fmt.Errorf("%w %s of more than %d bytes: %w", ErrStream, what, s.limit, ErrTooLarge)
}
