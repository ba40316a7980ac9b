package snapshot

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
)

// Write writes the bytes of a snapshot file to a stream. It calls write as [Create] does.
func Write(to io.Writer, h Header, write func(add func(record []byte) error) error) error {
	_, err := encode(to, h, write)
	return err
}

// OpenStream is [Open] for a stream of size bytes. The footer is checked last, so
// [Reader.Info] lacks the counts and the digest. The Reader closes the stream, and so does
// a failed call.
func OpenStream(name string, stream io.ReadCloser, size int64) (*Reader, error) {
	s, err := scanStream(name, stream, size)
	if err != nil {
		_ = stream.Close()
		return nil, err
	}
	return &Reader{f: stream, scan: s, info: s.info}, nil
}

func scanStream(name string, stream io.Reader, size int64) (*scanner, error) {
	in := bufio.NewReaderSize(stream, minFile+MaxState)
	front, err := in.Peek(in.Size())
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	head, h, err := readHeader(name, bytes.NewReader(front), size)
	if err != nil {
		return nil, err
	}
	_, _ = in.Discard(len(head)) // they are buffered
	in = bufio.NewReaderSize(io.MultiReader(io.LimitReader(in, int64(in.Buffered())), stream), headBuffer)
	s := &scanner{
		info: Info{Path: name, Header: h, Size: size},
		foot: footer{records: math.MaxUint64, rawBytes: math.MaxUint64}, streamed: true,
		src: blockSource{path: name, in: in, off: int64(len(head)), end: size - footerSize},
	}
	s.begin(head)
	return s, nil
}

// readFooter reads the footer of a stream after its last block.
func (s *scanner) readFooter() error {
	tail := make([]byte, footerSize)
	err := s.src.read(tail)
	if err != nil {
		return err
	}
	s.foot, err = decodeFooter(tail)
	if err != nil {
		return s.src.corrupt(s.src.end, err)
	}
	return nil
}
