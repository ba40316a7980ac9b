// Package inspect shows keys and values to tools and operators. Nothing here has a budget, or counts as an access to a key.
package inspect

import (
	"iter"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/types"
	"diskv/kv/internal/value"
)

const nanosPerMilli = 1_000_000

// Item is a key with its value. Key and Value alias the record.
type Item struct {
	Type       keyspace.Type
	Key, Value []byte
	Collection *Collection // replaces Value unless the type is string
	Changed    uint64      // slot of its last change
	Expiry     int64       // ms of log time, 0: never

	// With [ImageReader.SplitSealed], an earlier or a later item has further elements of this list.
	Continued, Unfinished bool
}

// ExpiryDate returns the expiry date of the key in ms since the Unix epoch, or
// 0 if the key never expires. wallOffset is wall time minus log time, in ns.
func (i *Item) ExpiryDate(wallOffset int64) int64 {
	if i.Expiry == 0 {
		return 0
	}
	return command.AddSaturated(i.Expiry, wallOffset/nanosPerMilli)
}

// Collection is a whole value of any type but string, for tools. Its methods have no budget.
type Collection struct {
	Kind    keyspace.Type
	Entries seq.Seq // empty for a list with a middle on disk

	sealed  *sealedList // of such a list
	failure error       // see Err
}

// Check returns the first violation of the invariants on which the commands of the type rely.
func (v *Collection) Check() error {
	if v.sealed != nil {
		return v.sealed.Check()
	}
	return types.Of(v.Kind).Check(value.Part{Entries: &v.Entries, Last: true, Level: release.Current})
}

// Elements yields the words of each element. For a hash, list, set or sorted set they are the arguments
// that add it: field and value, score and member, or the element alone. The collection must pass Check.
func (v *Collection) Elements() iter.Seq[[][]byte] {
	if v.sealed == nil {
		return types.Of(v.Kind).Elements(&v.Entries)
	}
	return func(yield func([][]byte) bool) {
		for element := range v.sealed.elements(false) {
			if !yield([][]byte{element}) {
				return
			}
		}
	}
}

// ListElements yields the elements of a list, from one of its ends.
func (v *Collection) ListElements(fromRight bool) iter.Seq[[]byte] {
	if v.sealed != nil {
		return v.sealed.elements(fromRight)
	}
	return func(yield func([]byte) bool) {
		v.Entries.Walk(0, v.Entries.Len(), fromRight, func(_ int, e seq.Entry) bool { return yield(e.Key) })
	}
}

// ExpiryDates yields the fields of a hash that expire, the earliest first, with their dates like
// [Item.ExpiryDate]. The collection must pass Check.
func (v *Collection) ExpiryDates(wallOffset int64) iter.Seq2[[]byte, int64] {
	return func(yield func([]byte, int64) bool) {
		if v.Kind != keyspace.TypeHash || v.Entries.Form != dated.Form {
			return
		}
		h := dated.Read(v.Entries)
		for name, stamp := range h.Earliest(h.Dates) {
			if !yield(name, command.AddSaturated(h.Date(stamp), wallOffset/nanosPerMilli)) {
				return
			}
		}
	}
}

// Payload returns the reply of DUMP. wallOffset is as for [Item.ExpiryDate]. The collection must pass Check.
func (v *Collection) Payload(wallOffset int64) (payload []byte) {
	kind, write := v.dump(wallOffset)
	rdb.Write(kind, write, func(piece []byte) { payload = append(payload, piece...) })
	return payload
}

func (v *Collection) dump(wallOffset int64) (rdb.Kind, func(*rdb.Writer)) {
	if v.sealed != nil {
		return rdb.KindList, func(w *rdb.Writer) { w.List(v.sealed.Len(), v.sealed.elements(false)) }
	}
	offline := command.Offline(wallOffset/nanosPerMilli, func(int) bool { return true })
	return types.Of(v.Kind).Dump(offline, keyspace.NewCollection(v.Kind, nil, v.Entries, 0), rdb.AnyDialect)
}

// Stream returns the content of a stream that passes Check.
func (v *Collection) Stream() *stream.Content { return stream.Read(&v.Entries) }
