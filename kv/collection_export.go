package kv

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math"

	"diskv/internal/resp"
	"diskv/internal/seq"
	"diskv/internal/stream"
)

// Collection is a whole value of any type but string, for tools. Its methods have no budget.
type Collection struct {
	kind    Type
	entries seq.Seq
}

// Elements yields the arguments that add each element: field and value, score and member, or
// the element alone. The collection must pass Check, and must not be a stream.
func (v *Collection) Elements() iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		from, names := 0, dictionary{collection{entries: v.entries}}
		if v.kind == TypeZSet {
			from = firstRank(&v.entries)
		}
		for _, e := range v.entries.Forward(from, v.entries.Len()) {
			var element [][]byte
			switch v.kind {
			case TypeHash:
				element = [][]byte{names.name(e), e.Value}
			case TypeSet:
				element = [][]byte{names.name(e)}
			case TypeZSet:
				m := scoredOf(e)
				element = [][]byte{resp.AppendDoubleText(nil, m.score), m.member}
			default:
				element = [][]byte{e.Key}
			}
			if !yield(element) {
				return
			}
		}
	}
}

// Stream returns the content of a stream that passes Check.
func (v *Collection) Stream() *stream.Content { return stream.Read(&v.entries) }

// Check returns the first violation of the invariants on which the commands of the type rely.
func (v *Collection) Check() error {
	if form := v.entries.Form; form > hashedForm || form != 0 && (v.kind == TypeList || v.kind == TypeStream) {
		return fmt.Errorf("unknown form %d", form)
	}
	if v.kind == TypeStream {
		return stream.Check(&v.entries)
	}
	var previous []byte
	seen := map[string]bool{} // names, where the order does not exclude repetitions
	for i, e := range v.entries.Forward(0, v.entries.Len()) {
		if i > 0 && !v.ordered(previous, e.Key) {
			return fmt.Errorf("entry %d is out of order", i)
		}
		name, err := v.checkEntry(i, e)
		if err != nil {
			return fmt.Errorf("entry %d %w", i, err)
		}
		if v.kind != TypeList && v.entries.Form == smallForm {
			if seen[string(name)] {
				return fmt.Errorf("entry %d repeats a name", i)
			}
			seen[string(name)] = true
		}
		previous = e.Key
	}
	return nil
}

// ordered reports whether two keys may follow each other.
func (v *Collection) ordered(a, b []byte) bool {
	if v.entries.Form == hashedForm || v.kind == TypeZSet {
		return bytes.Compare(a, b) < 0
	}
	return v.kind != TypeSet || compareAsNumbers(a, b) < 0
}

// checkEntry checks the entry at an index, and returns its name if the form is the small one.
func (v *Collection) checkEntry(i int, e seq.Entry) (name []byte, err error) {
	switch {
	case v.kind == TypeZSet && i < firstRank(&v.entries):
		return nil, nil // each rank entry needs its own index entry, so none is left over
	case v.kind != TypeHash && len(e.Value) > 0:
		return nil, errors.New("has a value")
	case v.kind == TypeZSet:
		return v.checkRank(e)
	case v.entries.Form == hashedForm && (len(e.Key) < hashBytes || !bytes.Equal(e.Key, appendHashed(nil, e.Key[hashBytes:]))):
		return nil, errors.New("has a wrong hash")
	}
	return e.Key, nil
}

func (v *Collection) checkRank(e seq.Entry) (member []byte, err error) {
	if len(e.Key) < scoreBytes || math.IsNaN(readScore(e.Key)) || scoreOrder(readScore(e.Key)) != binary.BigEndian.Uint64(e.Key) {
		return nil, errors.New("has an invalid score")
	}
	if v.entries.Form == hashedForm {
		want := indexEntry(e)
		if _, score, _ := v.entries.Search(want.Key); !bytes.Equal(score, want.Value) {
			return nil, errors.New("disagrees with the index of members")
		}
	}
	return e.Key[scoreBytes:], nil
}

// CheckCollections applies [Collection.Check] to all keys, including those that the group
// keeps for their next owner. It omits a shard whose arrival is not complete.
func (s *Store) CheckCollections() (err error) {
	check := func(db uint8, d *shardData) {
		if d == nil || err != nil {
			return
		}
		d.items.Ascend(func(it item) bool {
			if it.kind() == TypeString {
				return true
			}
			if err = (&Collection{it.kind(), it.entries()}).Check(); err != nil {
				err = fmt.Errorf("%v %.200q in database %d is inconsistent: %w", it.kind(), it.key(), db, err)
			}
			return err == nil
		})
	}
	for i := range s.dbs {
		if db := &s.dbs[i]; db.keys > 0 {
			for _, d := range &db.shards {
				check(db.number, d)
			}
		}
	}
	for _, o := range s.outgoing {
		for _, l := range o.shards {
			check(0, l.data)
		}
	}
	return err
}
