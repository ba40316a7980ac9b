package kv

import (
	"slices"

	"diskv/kv/internal/command"
)

// Observer receives the changes of a store while it applies its log. The server
// uses one to notify clients that cache keys. An observer is no part of the
// state and cannot change it.
type Observer interface {
	// Changed reports that a key was stored or removed, for any reason. The key
	// is valid only during the call. expired means that the key was removed
	// because it had expired, whatever the present command.
	Changed(key []byte, expired bool)
	// ChangedAll replaces Changed when any keys may have changed, because a
	// shard was emptied, or has left or arrived.
	ChangedAll()
	// Read reports a key on which the reply of a script may depend. It precedes the
	// changes of the script. It also reports [Prepared.FinalReads], after the changes.
	Read(key []byte)
}

// Observe sets the observer of all further changes; nil removes it. A restored
// store has no observer.
func (s *Store) Observe(o Observer) { s.observer = o }

// Observed returns the observer of the store, or nil.
func (s *Store) Observed() Observer { return s.observer }

func (s *Store) changedAll() {
	if s.waiters != nil {
		s.waiters.all = true
	}
	if s.observer != nil {
		s.observer.ChangedAll()
	}
}

// FinalReads returns the number of keys at the end of [Prepared.Reads] that a transaction
// reads after its last write. Its own changes do not outdate these replies.
func (p *Prepared) FinalReads() int {
	if p.transaction == nil {
		return 0
	}
	return len(p.transaction.finalReads())
}

func (t *transaction) finalReads() (keys [][]byte) {
	for _, c := range slices.Backward(t.commands) {
		if c.write {
			return keys
		}
		if command.Cacheable(c.spec) {
			keys = append(keys, c.spec.Keys(c.args)...)
		}
	}
	return nil
}

func (s *Store) reportFinalReads(t *transaction) {
	if t != nil && s.observer != nil {
		for _, key := range t.finalReads() {
			s.observer.Read(key)
		}
	}
}
