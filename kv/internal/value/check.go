package value

import (
	"bytes"
	"errors"
	"fmt"

	"diskv/internal/data/seq"
	"diskv/internal/release"
	"diskv/kv/internal/draft"
)

// Part is a collection, or the beginning of one that arrives in parts. An entry refers only to earlier
// ones, so each needs one check.
type Part struct {
	Entries *seq.Seq
	First   int           // the entries before it have passed a check
	Last    bool          // no entries follow
	Level   release.Level // of the group that will hold the value
}

// ErrHasValue is the fault of an entry that must be a key alone.
var ErrHasValue = errors.New("has a value")

// UnknownForm returns the error for entries in a form that their type lacks.
func (p Part) UnknownForm() error { return fmt.Errorf("unknown form %d", p.Entries.Form) }

// Ascending is the order of most entries, for [Part.CheckEntries].
func Ascending(a, b []byte) bool { return bytes.Compare(a, b) < 0 }

// CheckEntries checks each new entry, and that its key may follow the one before. ordered may be nil.
// An error of check continues the words "entry 7".
func (p Part) CheckEntries(ordered func(a, b []byte) bool, check func(seq.Entry) error) error {
	var previous []byte
	for i, e := range p.Entries.Forward(max(p.First-1, 0), p.Entries.Len()) {
		if i >= p.First {
			if i > 0 && ordered != nil && !ordered(previous, e.Key) {
				return fmt.Errorf("entry %d is out of order", i)
			}
			if err := check(e); err != nil {
				return fmt.Errorf("entry %d %w", i, err)
			}
		}
		previous = e.Key
	}
	return nil
}

// CheckDistinct finds, after the last part, repeated names that the order does not exclude. A name begins
// at an offset of its key.
func (p Part) CheckDistinct(offset int) error {
	if !p.Last {
		return nil
	}
	seen := make(map[string]bool, p.Entries.Len())
	for i, e := range p.Entries.Forward(0, p.Entries.Len()) {
		if seen[string(e.Key[offset:])] {
			return fmt.Errorf("entry %d repeats a name", i)
		}
		seen[string(e.Key[offset:])] = true
	}
	return nil
}

// CheckBare checks an entry that must have no value.
func CheckBare(e seq.Entry) error {
	if len(e.Value) > 0 {
		return ErrHasValue
	}
	return nil
}

// CheckHashed checks the key of an entry in [draft.HashedForm].
func CheckHashed(e seq.Entry) error {
	if len(e.Key) < draft.HashBytes || !bytes.Equal(e.Key, draft.AppendHashed(nil, e.Key[draft.HashBytes:])) {
		return errors.New("has a wrong hash")
	}
	return nil
}
