package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"
)

// spool keeps the output for one group in a file without a name, until the other groups are replayed.
// Each part is its time in ms, its length and its text.
type spool struct {
	file *os.File
	out  *bufio.Writer
	in   *bufio.Reader
	head spoolHead // of the next part
}

type spoolHead struct{ Time, Length int64 }

func newSpool(dir string) (*spool, error) {
	f, err := os.CreateTemp(dir, ".diskv-history-")
	if err != nil {
		return nil, fmt.Errorf("%w: name a directory with --scratch", err)
	}
	return &spool{file: f, out: bufio.NewWriter(f)}, os.Remove(f.Name())
}

func (s *spool) close() { _ = s.file.Close() }

func (s *spool) add(at time.Time, text []byte) error {
	_ = binary.Write(s.out, binary.LittleEndian, spoolHead{at.UnixMilli(), int64(len(text))}) // the writer keeps its error
	_, err := s.out.Write(text)
	return err
}

// rewind ends the writing.
func (s *spool) rewind() error {
	if err := s.out.Flush(); err != nil {
		return err
	}
	_, err := s.file.Seek(0, io.SeekStart)
	s.in = bufio.NewReader(s.file)
	return err
}

// mergeSpools writes the parts of all spools by time. Those of one write stay together.
func mergeSpools(out io.Writer, spools []*spool) error {
	var open []*spool
	// advance reads the next head of a spool, and keeps that among the open ones unless it has ended.
	advance := func(s *spool) error {
		err := binary.Read(s.in, binary.LittleEndian, &s.head)
		if errors.Is(err, io.EOF) {
			open = slices.DeleteFunc(open, func(other *spool) bool { return other == s })
			return nil
		}
		return err
	}
	for _, s := range spools {
		open = append(open, s)
		if err := s.rewind(); err != nil {
			return err
		}
		if err := advance(s); err != nil {
			return err
		}
	}
	for len(open) > 0 {
		s := slices.MinFunc(open, func(a, b *spool) int { return int(a.head.Time - b.head.Time) })
		text := make([]byte, s.head.Length)
		if _, err := io.ReadFull(s.in, text); err != nil {
			return err
		}
		if _, err := out.Write(text); err != nil {
			return err
		}
		if err := advance(s); err != nil {
			return err
		}
	}
	return nil
}
