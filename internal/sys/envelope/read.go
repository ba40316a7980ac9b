package envelope

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"hash/crc32"
	"io"

	"filippo.io/age"

	"diskv/internal/release"
	"diskv/internal/wire"
)

// Damage reports wrong bytes in an envelope, as opposed to a failed download or a wrong key.
type Damage string

func (d Damage) Error() string { return string(d) }

const (
	errTruncated  = Damage("it ends too early")
	errHead       = Damage("the head of the encrypted object is invalid")
	errChecksum   = Damage("the checksum of the ciphertext is wrong")
	errCiphertext = Damage("the ciphertext is not authentic")
)

// Reader is an envelope whose head has been read. Call either Verify or Decrypt.
type Reader struct {
	Label
	ageHeader []byte
	payload   payload
}

// Open reads the head of an envelope of size bytes.
func Open(from io.Reader, size int64) (*Reader, error) {
	const fixed = len(magic) + 1 + 4
	head := make([]byte, fixed)
	if err := fill(head, from); err != nil {
		return nil, err
	}
	length := binary.LittleEndian.Uint32(head[fixed-4:])
	if !bytes.HasPrefix(head, []byte(magic)) || length > maxLabel {
		return nil, errHead
	}
	head = append(head, make([]byte, length+crc32.Size)...)
	if err := fill(head[fixed:], from); err != nil {
		return nil, err
	}
	end := len(head) - crc32.Size
	if crc32.Checksum(head[:end], castagnoli) != binary.LittleEndian.Uint32(head[end:]) {
		return nil, errHead
	}
	if v := head[len(magic)]; v != version {
		return nil, release.Unreadable("encrypted object of version", v, version)
	}
	in := wire.NewReader(head[fixed:end])
	r := &Reader{
		Label:     Label{Name: string(in.Bytes(maxLabel)), Keys: PublicKeys(in.Bytes(maxLabel)), Note: in.Bytes(maxLabel)},
		ageHeader: in.Bytes(maxLabel),
		payload:   payload{from: from, left: size - int64(len(head)) - sha256.Size, sum: sha256.New()},
	}
	if in.Close() != nil {
		return nil, errHead
	}
	if r.payload.left < tagBytes {
		return nil, errTruncated
	}
	r.payload.sum.Write(head)
	return r, nil
}

// Verify reads the ciphertext, and compares it with its checksum. It needs no key.
func (r *Reader) Verify() error {
	_, err := io.Copy(io.Discard, &r.payload)
	return err
}

// Decrypt returns the content and its size. Its last bytes arrive only if Verify would succeed.
func (r *Reader) Decrypt(keys PrivateKeys) (content io.Reader, size int64, err error) {
	if len(keys) == 0 {
		return nil, 0, &KeyError{Needed: r.Keys}
	}
	chunks := (r.payload.left + chunkBytes + tagBytes - 1) / (chunkBytes + tagBytes)
	size = r.payload.left - chunks*tagBytes
	content, err = age.Decrypt(io.MultiReader(bytes.NewReader(r.ageHeader), &r.payload), keys...)
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, 0, &KeyError{r.Keys, len(keys)}
	}
	if err != nil {
		return nil, 0, r.payload.cause()
	}
	return plaintext{content, &r.payload}, size, nil
}

// plaintext replaces the errors of age with their cause.
type plaintext struct {
	from    io.Reader
	payload *payload
}

func (p plaintext) Read(b []byte) (int, error) {
	n, err := p.from.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		err = p.payload.cause()
	}
	return n, err
}

// payload reads the ciphertext. It checks the tail before it returns the last bytes.
type payload struct {
	from io.Reader
	left int64
	sum  hash.Hash
	err  error
}

func (p *payload) Read(b []byte) (int, error) {
	if p.err != nil {
		return 0, p.err
	}
	if p.left == 0 {
		return 0, io.EOF
	}
	b = b[:min(int64(len(b)), p.left)]
	p.err = p.next(b)
	if p.err != nil {
		return 0, p.err
	}
	return len(b), nil
}

func (p *payload) next(b []byte) error {
	if err := fill(b, p.from); err != nil {
		return err
	}
	p.sum.Write(b)
	p.left -= int64(len(b))
	if p.left > 0 {
		return nil
	}
	tail := make([]byte, sha256.Size)
	if err := fill(tail, p.from); err != nil {
		return err
	}
	if !bytes.Equal(tail, p.sum.Sum(nil)) {
		return errChecksum
	}
	return nil
}

// cause returns the reason why age has failed to read the payload.
func (p *payload) cause() error {
	if p.err != nil {
		return p.err
	}
	return errCiphertext
}

func fill(b []byte, from io.Reader) error {
	_, err := io.ReadFull(from, b)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errTruncated
	}
	return err
}
