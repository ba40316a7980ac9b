package kv

import (
	"errors"
	"io"
	"iter"

	"diskv/internal/record"
)

// Verify restores a second store from the image, and compares both states. It needs as much
// memory as the state.
func (m *Image) Verify() error {
	next, stop := iter.Pull(func(yield func([]byte) bool) {
		_ = m.Records(func(b []byte) error { // fails only after Restore has failed
			if !yield(b) {
				return io.ErrClosedPipe
			}
			return nil
		})
	})
	defer stop()
	restored, err := Restore(func() ([]byte, error) {
		if b, ok := next(); ok {
			return b, nil
		}
		return nil, io.EOF
	})
	if err == nil && restored.Digest() != record.Digest(m.Records) {
		return errors.New("the restored state differs from its image")
	}
	return err
}
