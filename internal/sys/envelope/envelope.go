// Package envelope encrypts the objects of a backup with age.
//
// Members have only public keys, but must still verify a snapshot before they delete older ones. So an
// envelope puts a plain label before the ciphertext, and a checksum after it:
//
//	head      "DISKVAGE" | version u8 | label u32 + bytes | CRC-32C of the head u32
//	label     name, public keys, note, header and nonce of age: each u32 + bytes
//	payload   the chunks of age
//	tail      SHA-256 of head and payload
//
// The header of age lies under the CRC, because damage there would otherwise look like a wrong key.
package envelope

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"hash/crc32"
	"io"

	"diskv/internal/wire"
)

// Extension ends the name of an envelope.
const Extension = ".enc"

const (
	magic    = "DISKVAGE"
	version  = 1
	maxLabel = 64 << 10

	// The specification of age fixes the size of a chunk, and of the tag after it.
	chunkBytes = 64 << 10
	tagBytes   = 16
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Label is what everybody can read of an envelope. It must hold no data of users.
type Label struct {
	Name string // of the object, so that a reader notices a misplaced one
	Keys PublicKeys
	Note []byte
}

func encodeHead(l Label, ageHeader []byte) []byte {
	var label []byte
	for _, field := range [][]byte{[]byte(l.Name), []byte(l.Keys), l.Note, ageHeader} {
		label = wire.AppendBytes(label, field)
	}
	head := wire.AppendBytes(append([]byte(magic), version), label)
	return binary.LittleEndian.AppendUint32(head, crc32.Checksum(head, castagnoli))
}

// Seal returns the envelope of some content, which it reads on demand. If the content fails, so does
// the result, before its tail.
func Seal(l Label, content io.Reader) io.Reader {
	s := &sealer{content: content, sum: sha256.New()}
	s.cipher, s.err = l.Keys.encrypt(&s.ready)
	if s.err != nil {
		return s
	}
	head := encodeHead(l, s.ready.Bytes())
	s.ready.Reset()
	s.ready.Write(head)
	s.sum.Write(head)
	return s
}

type sealer struct {
	content io.Reader
	cipher  io.WriteCloser // writes to ready
	ready   bytes.Buffer
	sum     hash.Hash // of all that has been in ready
	err     error     // follows the bytes in ready
}

func (s *sealer) Read(b []byte) (int, error) {
	for s.ready.Len() == 0 && len(b) > 0 {
		if s.err != nil {
			return 0, s.err
		}
		s.err = s.refill(b)
	}
	return s.ready.Read(b)
}

// refill encrypts the next piece of the content. It returns io.EOF after the last one.
func (s *sealer) refill(scratch []byte) error {
	n, readErr := s.content.Read(scratch)
	if _, err := s.cipher.Write(scratch[:n]); err != nil {
		return err
	}
	if !errors.Is(readErr, io.EOF) {
		s.sum.Write(s.ready.Bytes())
		return readErr
	}
	if err := s.cipher.Close(); err != nil {
		return err
	}
	s.sum.Write(s.ready.Bytes())
	s.ready.Write(s.sum.Sum(nil))
	return io.EOF
}
