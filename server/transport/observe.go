package transport

import (
	"bytes"
	"fmt"
	"io"
)

// Frame is one frame on the wire. It is for test proxies between two members.
type Frame struct {
	Bytes   []byte // the whole frame; it belongs to the caller
	Payload bool   // part of a payload; otherwise a greeting, a keepalive, a note or addresses
	Lane    Lane   // lane of the payload
	Last    bool   // last part of the payload
}

// ReadFrame reads one frame. It does not check the checksum: the receiving member does.
func ReadFrame(in io.Reader) (Frame, error) {
	head := make([]byte, frameHeadSize)
	h, err := readHead(in, head)
	if err != nil {
		return Frame{}, err
	}
	f := Frame{Bytes: make([]byte, frameHeadSize+h.length), Last: h.last}
	copy(f.Bytes, head)
	if _, err := io.ReadFull(in, f.Bytes[frameHeadSize:]); err != nil {
		return Frame{}, err
	}
	switch h.kind {
	case kindControl:
		f.Payload, f.Lane = true, LaneControl
	case kindBulk:
		f.Payload, f.Lane = true, LaneBulk
	case kindHello, kindReply, kindKeepalive, kindNote, kindAddresses:
	}
	return f, nil
}

// ReadHello reads the magic and the hello of a dialler. It returns their bytes as well.
func ReadHello(in io.Reader) (Hello, []byte, error) {
	first := make([]byte, len(Magic))
	if _, err := io.ReadFull(in, first); err != nil {
		return Hello{}, nil, fmt.Errorf("magic: %w", err)
	}
	if string(first) != Magic {
		return Hello{}, nil, fmt.Errorf("starts with %q, not with %q: neither a peer nor a client: %w", first, Magic, errProtocol)
	}
	read := bytes.NewBuffer(first)
	body, err := readGreeting(io.TeeReader(in, read), kindHello, helloSize)
	if err != nil {
		return Hello{}, nil, fmt.Errorf("hello: %w", err)
	}
	h, err := decodeHello(body)
	return h, read.Bytes(), err
}

// AppendHello returns the magic and a hello. It is for tests of proxies.
func AppendHello(h Hello) []byte { return appendHello([]byte(Magic), h) }

// AppendFrame appends a payload of one frame. It is for tests of proxies.
func AppendFrame(dst []byte, lane Lane, body []byte) []byte {
	return appendFrame(dst, kindOf(lane), true, body)
}
