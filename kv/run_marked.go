package kv

import (
	"diskv/internal/state/origin"
	"diskv/kv/internal/request"
)

// Marked returns a command of a run in the form of level 0.7, where it carries the terms itself. That may be the command. It is
// not meant for embedding.
func (s *Store) Marked(encoded []byte, terms *origin.Terms, first bool) []byte {
	return request.Marked(encoded, terms, first)
}
