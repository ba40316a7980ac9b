package kv

import (
	"iter"

	"diskv/internal/quoted"
	"diskv/internal/redis/rdb"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/types"
	"diskv/kv/internal/value"
)

// Collection is a whole value of any type but string, for tools. Its methods have no budget.
type Collection struct {
	kind    Type
	entries seq.Seq
}

// Check returns the first violation of the invariants on which the commands of the type rely.
func (v *Collection) Check() error {
	return types.Of(v.kind).Check(value.Part{Entries: &v.entries, Last: true, Level: release.Current})
}

// Elements yields the words of each element. For a hash, list, set or sorted set they are the arguments
// that add it: field and value, score and member, or the element alone. The collection must pass Check.
func (v *Collection) Elements() iter.Seq[[][]byte] { return types.Of(v.kind).Elements(&v.entries) }

// ListElements yields the elements of a list, from one of its ends.
func (v *Collection) ListElements(fromRight bool) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		v.entries.Walk(0, v.entries.Len(), fromRight, func(_ int, e seq.Entry) bool { return yield(e.Key) })
	}
}

// ExpiryDates yields the fields of a hash that expire, the earliest first, with their dates like
// [ImageItem.ExpiryDate]. The collection must pass Check.
func (v *Collection) ExpiryDates(wallOffset int64) iter.Seq2[[]byte, int64] {
	return func(yield func([]byte, int64) bool) {
		if v.kind != TypeHash || v.entries.Form != dated.Form {
			return
		}
		h := dated.Read(v.entries)
		for name, stamp := range h.Earliest(h.Dates) {
			if !yield(name, command.AddSaturated(h.Date(stamp), wallOffset/nanosPerMilli)) {
				return
			}
		}
	}
}

// Payload returns the reply of DUMP. wallOffset is as for [ImageItem.ExpiryDate]. The collection must pass Check.
func (v *Collection) Payload(wallOffset int64) (payload []byte) {
	offline := command.Offline(wallOffset/nanosPerMilli, func(int) bool { return true })
	kind, write := types.Of(v.kind).Dump(offline, keyspace.NewCollection(v.kind, nil, v.entries, 0), rdb.AnyDialect)
	rdb.Write(kind, write, func(piece []byte) { payload = append(payload, piece...) })
	return payload
}

// Stream returns the content of a stream that passes Check.
func (v *Collection) Stream() *stream.Content { return stream.Read(&v.entries) }

// CheckCollections applies [Collection.Check] to all keys, including those that the group
// keeps for their next owner. It omits a shard whose arrival is not complete.
func (s *Store) CheckCollections() (err error) {
	check := func(db uint8, d *keyspace.ShardData) {
		if d == nil || err != nil {
			return
		}
		d.Items.Ascend(func(it keyspace.Item) bool {
			if it.Kind() == TypeString {
				return true
			}
			it, err = s.space.Files().Whole(it)
			if err != nil {
				return false
			}
			err = (&Collection{it.Kind(), it.Entries()}).Check()
			if err != nil {
				err = quoted.Errorf("%v %.200q in database %d is inconsistent: %w", it.Kind(), it.Key(), db, err)
			}
			return err == nil
		})
	}
	for i := range s.space.DBs {
		if db := &s.space.DBs[i]; db.Keys > 0 {
			for _, d := range &db.Shards {
				check(db.Number, d)
			}
		}
	}
	for d := range s.shards.KeptData {
		check(0, d)
	}
	return err
}
