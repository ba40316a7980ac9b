package undo

import (
	"iter"

	"diskv/cmd/internal/history"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/kv"
)

// A sealed list may be far larger than the memory of this tool. So the plan keeps only the versions of its key, and the
// elements go from the value files straight into the draft. A walk ends early at a block that it cannot read, so each
// one asks for that error.
//
// The order among the elements of several losses is found in memory. So such a loss merges only alone.

// backlog has the elements that a sealed list gets back, in the order of the list.
type backlog struct {
	change history.Change // that has removed them
	length int
}

// setVersions records the versions of the key around a loss, as far as a merge needs them.
func (s *loss) setVersions(c *history.Change, edit edit) {
	if edit.vanished {
		s.whole = c.Before
	} else if c.Before.Type() == kv.TypeList {
		s.before = c.Before
	}
	if edit.sealed {
		s.sealed = &history.Change{Before: c.Before, After: c.After}
	} else if edit.vanished && c.Before.IsSealed() {
		s.sealed = &history.Change{Before: c.Before}
	}
}

// addBacklog lets the loss of a sealed list return.
func (l *lost) addBacklog(s *loss) error {
	d, err := history.Compare(*s.sealed)
	if err != nil {
		return err
	}
	l.backlog = &backlog{*s.sealed, d.Before.Length}
	l.bytes = max(memoryOf(s.sealed.Before)-memoryOf(s.sealed.After), 0)
	l.writes = append(l.writes, s.at.Slot)
	return nil
}

// length returns the number of the collected elements.
func (l *lost) length() int {
	if l.backlog != nil {
		return l.backlog.length
	}
	return len(l.elements)
}

// sealedLoss returns a change that removes just the elements which the key gets back, if they come from a sealed list.
func (e *entry) sealedLoss() (_ history.Change, found bool) {
	if !e.merges {
		return history.Change{Before: e.before}, !e.deletes() && e.before.IsSealed()
	}
	if e.lost.backlog == nil {
		return history.Change{}, false
	}
	return e.lost.backlog.change, true
}

// sealedPieces is [pieces] for the elements that a change has removed from a sealed list.
func sealedPieces(e *entry, loss history.Change, send func(args [][]byte) error) (draft, error) {
	d, err := history.Compare(loss)
	if err != nil {
		return draft{}, e.unreadable(err)
	}
	builder := ingest.Builder{Key: []byte(draftOf(e)), Portable: true, Send: func(args [][]byte) bool {
		err = send(args)
		return err == nil
	}}
	builder.Elements(kv.TypeList.String(), func(yield func(element) bool) {
		d.Before.Elements(func(words element) bool { return err == nil && yield(words) })
	})
	if d.Err() != nil {
		return draft{}, e.unreadable(d.Err())
	}
	return draft{kind: rdb.KindList, length: int64(d.Before.Length)}, err
}

// sameList reports whether two lists have the same elements. It holds one block of each in memory.
func sameList(a, b kv.Value) (bool, error) {
	first, err := history.Compare(history.Change{Before: a})
	if err != nil {
		return false, err
	}
	second, err := history.Compare(history.Change{Before: b})
	if err != nil || first.Before.Length != second.Before.Length {
		return false, err
	}
	next, stop := iter.Pull(second.Before.Elements)
	defer stop()
	for words := range first.Before.Elements {
		if other, _ := next(); !sameWords(words, other) {
			return false, second.Err()
		}
	}
	return first.Err() == nil, first.Err()
}
