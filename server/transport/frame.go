package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"diskv/internal/wire"
)

// A frame on the wire. All numbers are little-endian.
//
//	 0  4  length n of the body
//	 4  1  version of the frame
//	 5  1  kind: 1 hello, 2 reply, 3 alive, 4 control, 5 bulk, 6 note, 7 addresses
//	 6  1  flags: bit 0 set on the last frame of a payload
//	 7  1  reserved, zero
//	 8  4  CRC32C of bytes 0 to 8 and of the body
//	12  n  body
const (
	// Magic starts each connection between peers. On the wire. No client of the server
	// sends its first byte, which is neither text nor TLS.
	Magic = "\xffdiskv"

	// Version is the version in the head of each frame. On the wire.
	Version = 1

	// Versions of a connection, on which its hello and the reply agree. On the wire.
	versionAddresses = 2 // adds kindAddresses; releases up to 0.4 have version 1
	highestVersion   = versionAddresses

	frameHeadSize = 12        // on the wire
	maxFrame      = 256 << 10 // on the wire: the longest frame, its head included
	maxBody       = maxFrame - frameHeadSize
	flagLast      = 1 // on the wire
)

// IsPeer reports whether a connection with this first byte comes from a peer.
func IsPeer(first byte) bool { return first == Magic[0] }

// kind is the type of a frame. On the wire; 0 is invalid.
type kind uint8

const (
	kindHello     kind = 1 // the first frame, sent by the dialler
	kindReply     kind = 2 // the answer to the hello
	kindKeepalive kind = 3 // an empty body, in either direction, on a connection without other traffic
	kindControl   kind = 4 // a payload of LaneControl, or a part of one
	kindBulk      kind = 5 // a payload of LaneBulk, or a part of one
	kindNote      kind = 6 // see Transport.SendNote
	kindAddresses kind = 7 // an addressTable
)

func kindOf(lane Lane) kind {
	if lane == LaneControl {
		return kindControl
	}
	return kindBulk
}

// Errors in the frames of a peer.
var (
	errChecksum = errors.New("checksum does not match")
	errProtocol = errors.New("peer does not follow the protocol")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendFrame appends a whole frame. The body has at most maxBody bytes.
func appendFrame(dst []byte, k kind, last bool, body []byte) []byte {
	start := len(dst)
	dst = append(append(dst, make([]byte, frameHeadSize)...), body...)
	sealFrame(dst[start:], k, last)
	return dst
}

// sealFrame writes the head of a frame in front of its body.
func sealFrame(frame []byte, k kind, last bool) {
	flags := byte(0)
	if last {
		flags = flagLast
	}
	head := binary.LittleEndian.AppendUint32(frame[:0], uint32(len(frame)-frameHeadSize))
	head = append(head, Version, byte(k), flags, 0)
	binary.LittleEndian.PutUint32(frame[len(head):], frameSum(head, frame[frameHeadSize:]))
}

func frameSum(head, body []byte) uint32 {
	sum := crc32.Update(0, castagnoli, head[:frameHeadSize-4])
	return crc32.Update(sum, castagnoli, body)
}

type frameHead struct {
	length int
	kind   kind
	last   bool
	sum    uint32
}

func decodeFrameHead(b []byte) (frameHead, error) {
	r := wire.NewReader(b)
	length := r.Uint32()
	version := r.Uint8()
	h := frameHead{kind: kind(r.Uint8())}
	flags, reserved := r.Uint8(), r.Uint8()
	h.sum = r.Uint32()
	if err := r.Close(); err != nil {
		return frameHead{}, fmt.Errorf("frame head: %w", err)
	}
	switch {
	case version != Version:
		return frameHead{}, fmt.Errorf("frame of version %d, expected %d: %w", version, Version, errProtocol)
	case length > maxBody:
		return frameHead{}, fmt.Errorf("frame of %d bytes, at most %d: %w", length, maxBody, wire.ErrTooLong)
	case h.kind < kindHello || h.kind > kindAddresses:
		return frameHead{}, fmt.Errorf("frame of kind %d: %w", h.kind, wire.ErrBadValue)
	case flags > flagLast || reserved != 0:
		return frameHead{}, fmt.Errorf("frame with flags %#x, reserved byte %#x: %w", flags, reserved, wire.ErrBadValue)
	}
	h.length, h.last = int(length), flags&flagLast != 0
	return h, nil
}

// payloads reassembles payloads from the frames of one connection.
type payloads struct {
	in    io.Reader
	limit int // longest payload
	// arrived is called at the start of each payload frame, and after each read of its
	// body.
	arrived func()
	noted   func(note []byte)
	learned func(addressTable)

	head  [frameHeadSize]byte
	parts [2]unfinished // of each lane
}

func newPayloads(in io.Reader, limit int, arrived func()) *payloads {
	return &payloads{in: in, limit: limit, arrived: arrived, noted: func([]byte) {}, learned: func(addressTable) {}}
}

// Read reads the body of a frame, and calls arrived after every read that returned bytes.
func (p *payloads) Read(b []byte) (int, error) {
	n, err := p.in.Read(b)
	if n > 0 {
		p.arrived()
	}
	return n, err
}

// next returns the next whole payload, which belongs to the caller.
func (p *payloads) next() ([]byte, error) {
	for {
		h, err := readHead(p.in, p.head[:])
		if err != nil {
			return nil, err
		}
		switch h.kind {
		case kindKeepalive:
			if err := checkKeepalive(p.head[:], h); err != nil {
				return nil, err
			}
		case kindNote:
			note, err := p.readNote(h)
			if err != nil {
				return nil, err
			}
			p.noted(note)
		case kindAddresses:
			table, err := p.readAddresses(h)
			if err != nil {
				return nil, err
			}
			p.learned(table)
		case kindControl, kindBulk:
			p.arrived()
			part := &p.parts[h.kind-kindControl]
			body, err := p.readBody(h, part.length)
			if err != nil {
				return nil, err
			}
			if h.last {
				return part.finish(body), nil
			}
			part.add(body)
		default:
			return nil, fmt.Errorf("frame of kind %d after the handshake: %w", h.kind, errProtocol)
		}
	}
}

// readHead reads the head of a frame into buf and decodes it.
func readHead(in io.Reader, buf []byte) (frameHead, error) {
	if _, err := io.ReadFull(in, buf); err != nil {
		return frameHead{}, err
	}
	return decodeFrameHead(buf)
}

// readBody reads the body of a frame that follows some bytes of its payload. It allocates memory only for this frame.
func (p *payloads) readBody(h frameHead, have int) ([]byte, error) {
	switch {
	case h.length > p.limit-have:
		return nil, fmt.Errorf("payload of %d bytes and more, at most %d: %w", have+h.length, p.limit, wire.ErrTooLong)
	case h.length == 0 && !h.last:
		return nil, fmt.Errorf("empty frame in the middle of a payload: %w", errProtocol)
	}
	body := newBody(h.length)
	if _, err := io.ReadFull(p, body); err != nil {
		return nil, err
	}
	if frameSum(p.head[:], body) != h.sum {
		return nil, fmt.Errorf("frame of kind %d with %d bytes: %w", h.kind, h.length, errChecksum)
	}
	return body, nil
}

// checkKeepalive checks a frame whose body is empty.
func checkKeepalive(head []byte, h frameHead) error {
	switch {
	case h.kind != kindKeepalive || h.length != 0 || !h.last:
		return fmt.Errorf("frame of kind %d with %d bytes instead of a keepalive: %w", h.kind, h.length, errProtocol)
	case frameSum(head, nil) != h.sum:
		return fmt.Errorf("keepalive: %w", errChecksum)
	}
	return nil
}
