// Package record frames the records of a state machine's image, on disk and between
// members. Every record begins with
//
//	0  kind      1 byte
//	1  reserved  3 bytes, zero
//	4  count     4 bytes, little-endian
//
// The state machine defines the bytes after it:
//
//	b := record.AppendHead(nil, kind, count)       // and then the fields
//
//	err := record.Each(next, ErrRecord, func(b []byte) error {
//		r := wire.NewReader(b)
//		kind, count := record.ReadHead(r)
//		...                                    // and then the fields
//		return r.Close()
//	})
//
// The state machine also defines the kinds, the meaning of the count, and the order of
// records.
package record

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"diskv/internal/release"
	"diskv/internal/wire"
)

// HeadBytes is the length of a head.
const HeadBytes = 8

// AppendHead appends the head of a record.
func AppendHead(dst []byte, kind byte, count uint32) []byte {
	return binary.LittleEndian.AppendUint32(append(dst, kind, 0, 0, 0), count)
}

// SetCount changes the count in the head of a record.
func SetCount(record []byte, count uint32) { binary.LittleEndian.PutUint32(record[4:], count) }

// ReadHead reads the head of a record. The reader r keeps any error.
func ReadHead(r *wire.Reader) (kind byte, count uint32) {
	kind = r.Uint8()
	for _, b := range r.Fixed(3) {
		if b != 0 {
			r.Fail(wire.ErrReserved)
		}
	}
	return kind, r.Uint32()
}

// ErrFormat reports an image in a format that this release does not read. The image is not
// damaged.
var ErrFormat = fmt.Errorf("the image has another format: %w", release.ErrOther)

// Source gives the records of an image to a reader that may work on several of them at once. The deciding packages
// start no goroutines, so their driver lends them its own.
type Source struct {
	// Next returns one record after the other, and io.EOF after the last.
	Next func() ([]byte, error)
	// Keeps is the number of further calls of Next that leave a record valid.
	Keeps int
	// Start runs a job at any time before wait returns, on any goroutine. The reader calls wait once. Start may be nil.
	Start func(job func()) (wait func())
}

// Each calls take with every record until next returns io.EOF. take must not retain the
// record. The error contains the number of the record, and wraps the error of next or take.
// It also wraps invalid for every error of take except ErrFormat.
func Each(next func() ([]byte, error), invalid error, take func(record []byte) error) error {
	for n := uint64(0); ; n++ {
		b, err := next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("record %d: %w", n, err)
		}
		switch err := take(b); {
		case errors.Is(err, ErrFormat):
			return fmt.Errorf("record %d: %w", n, err)
		case err != nil:
			return fmt.Errorf("record %d: %w: %w", n, invalid, err)
		}
	}
}

// Digest returns the SHA-256 of a sequence of records. The function records passes each of
// them to add. If it fails, the digest is zero.
func Digest(records func(add func(record []byte) error) error) [sha256.Size]byte {
	h := sha256.New()
	err := records(func(record []byte) error {
		_, err := h.Write(record)
		return err
	})
	if err != nil {
		return [sha256.Size]byte{}
	}
	return [sha256.Size]byte(h.Sum(nil))
}
