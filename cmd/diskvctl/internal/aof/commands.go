package aof

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"diskv/internal/redis/resp"
)

// commandReader reads the commands of an append-only file. Unlike a reader for clients it knows
// its offset, and accepts only arrays and annotations.
type commandReader struct {
	in     *bufio.Reader
	offset int64
	end    int64 // the size of the file

	args  [][]byte
	arena []byte
}

// next returns the next command, which is valid until the following call. It returns [io.EOF]
// at the end, and [io.ErrUnexpectedEOF] if that lies within a command.
func (r *commandReader) next() ([][]byte, error) {
	for {
		first, err := r.in.Peek(1)
		if err != nil {
			return nil, err
		}
		if first[0] != '#' { // an annotation, such as a timestamp
			break
		}
		if _, err := r.line(); err != nil {
			return nil, err
		}
	}
	count, err := r.number('*', 1, resp.MostArgs)
	r.args, r.arena = r.args[:0], r.arena[:0]
	for ; count > 0 && err == nil; count-- {
		err = r.argument()
	}
	return r.args, err
}

func (r *commandReader) line() ([]byte, error) {
	line, err := r.in.ReadSlice('\n')
	r.offset += int64(len(line))
	if errors.Is(err, io.EOF) {
		return line, io.ErrUnexpectedEOF
	}
	return line, err
}

// number reads a line with a mark and a number.
func (r *commandReader) number(mark byte, least, most int64) (int64, error) {
	start := r.offset
	line, err := r.line()
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) && (len(line) == 0 || line[0] == mark) {
		return 0, err
	}
	digits, marked := bytes.CutPrefix(bytes.TrimSuffix(line, []byte("\r\n")), []byte{mark})
	n, ok := resp.ParseInt(digits)
	if !marked || !ok || n < least || n > most {
		return 0, damage(start, fmt.Sprintf("%q stands in place of %c and a length", line[:min(len(line), 24)], mark))
	}
	return n, nil
}

func (r *commandReader) argument() error {
	n, err := r.number('$', 0, resp.DefaultMaxBulk)
	if err != nil {
		return err
	}
	if n+2 > r.end-r.offset {
		return io.ErrUnexpectedEOF
	}
	if int(n+2) > cap(r.arena)-len(r.arena) {
		r.arena = make([]byte, 0, max(n+2, 64<<10))
	}
	b := r.arena[len(r.arena):][:n+2]
	r.arena = r.arena[:len(r.arena)+len(b)]
	if _, err := io.ReadFull(r.in, b); err != nil {
		return fmt.Errorf("at offset %d: %v", r.offset, err) //nolint:errorlint // the file has shrunk, which is no truncated tail
	}
	if string(b[n:]) != "\r\n" {
		return damage(r.offset+n, "an argument is longer than announced")
	}
	r.offset, r.args = r.offset+n+2, append(r.args, slices.Clip(b[:n]))
	return nil
}

func damage(offset int64, what string) error {
	return fmt.Errorf("at offset %d: %s; redis-check-aof --fix cuts a copy of the file there", offset, what)
}

func is(arg []byte, word string) bool {
	return len(arg) == len(word) && bytes.EqualFold(arg, []byte(word))
}
