package family

import (
	"math"

	"diskv/internal/rdb"
	"diskv/internal/release"
	"diskv/internal/stream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// Encoder writes values in the format of DUMP outside a command, without a limit on the work.
type Encoder struct {
	call    command.Call
	budget  work.Budget
	dialect rdb.Dialect
}

// encoderPause is the work between two questions of an Encoder whether to go on.
const encoderPause = 1 << 20

// NewEncoder returns an encoder. wallOffset is wall time minus log time, in ms. The encoder reports
// its work to going. After the first false, its output is incomplete.
func NewEncoder(d rdb.Dialect, wallOffset int64, going func(work int) bool) *Encoder {
	e := &Encoder{budget: work.Of(math.MaxInt), dialect: d}
	e.budget.PauseEvery(encoderPause, func() bool { return going(encoderPause) })
	e.call = command.Call{Env: clockOnly{offset: wallOffset}, Level: release.Second, Budget: &e.budget}
	return e
}

// Value returns the encoding of an item, and the function that writes its value.
func (e *Encoder) Value(it keyspace.Item) (rdb.Kind, func(*rdb.Writer)) {
	return writerOf(&e.call, it, e.dialect)
}

// clockOnly is the world of an Encoder, which needs nothing but dates.
type clockOnly struct {
	command.Env
	offset int64
}

func (c clockOnly) WallOffset() int64 { return c.offset }

// writerOf returns the kind of an item, and the function that encodes its value.
func writerOf(c *command.Call, it keyspace.Item, d rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	if it.Kind() == keyspace.TypeString {
		return rdb.KindString, func(w *rdb.Writer) {
			w.Count(it.ValueLen())
			for _, part := range it.Parts(0, it.ValueLen()) {
				if !c.Spend(work.Next) {
					return
				}
				w.Bytes(part)
			}
		}
	}
	if it.HasDates() {
		return datedWriter(c, it, d.DatedHashKind())
	}
	switch v := draft.Of(c, it); v.Kind {
	case keyspace.TypeList:
		return rdb.KindList, func(w *rdb.Writer) { writeNames(w, &v) }
	case keyspace.TypeSet:
		return rdb.KindSet, func(w *rdb.Writer) { writeNames(w, &v) }
	case keyspace.TypeHash:
		return rdb.KindHash, func(w *rdb.Writer) { writeNames(w, &v) }
	case keyspace.TypeZSet:
		return rdb.KindZSet, func(w *rdb.Writer) { writeScores(w, &draft.SortedSet{Collection: v}) }
	default:
		return streamWriter(&v, d)
	}
}

// writeNames encodes a list, a set or a hash.
func writeNames(w *rdb.Writer, v *draft.Collection) {
	names := draft.Dictionary{Collection: *v} // a list never has the hashed form
	w.Count(v.Len())
	for _, e := range v.Each(0, v.Len()) {
		w.String(names.Name(e))
		if v.Kind == keyspace.TypeHash {
			w.String(e.Value)
		}
	}
}

// datedWriter is writerOf for a hash with dates. It includes the expired fields that are still
// stored, as Redis does.
func datedWriter(c *command.Call, it keyspace.Item, kind rdb.Kind) (rdb.Kind, func(*rdb.Writer)) {
	v, dates := draft.Of(c, it), it.Dates()
	dateOf := func(expiry int64) int64 {
		if expiry == 0 {
			return 0
		}
		return max(c.DateOf(expiry), 1)
	}
	fields := func(yield func(rdb.Field) bool) {
		for _, e := range v.Each(0, dates.Fields) {
			name := dated.Name(e)
			if !c.Spend(c.Prices().Seek+len(name)) || !yield(rdb.Field{Name: name, Value: e.Value, Date: dateOf(dates.DateOf(name))}) {
				return
			}
		}
	}
	return kind, func(w *rdb.Writer) { w.DatedHash(kind, dates.Fields, dateOf(it.FirstDate()), fields) }
}

func writeScores(w *rdb.Writer, z *draft.SortedSet) {
	w.Count(z.Len())
	for m := range z.Ranks(0, z.Len(), true) { // Redis inserts fastest in this order
		w.String(m.Member)
		w.Score(m.Score)
	}
}

// groupRowBytes is the memory for a row of a group during DUMP.
const groupRowBytes = 96

// streamWriter is writerOf for a stream.
func streamWriter(v *draft.Collection, d rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	c := v.C
	length, _, _ := v.Search(stream.HeadKey)
	c.Budget.Hold(groupRowBytes * (v.Len() - length))
	rest := stream.ReadRows(v.Forward(length, v.Len()))
	entries := func(yield func(stream.Entry) bool) {
		for _, row := range v.Each(0, length) {
			e := stream.ReadEntry(row)
			if !c.Spend(work.Gather+work.Next*e.Fields.Len()+len(e.Fields)/8) || !yield(e) {
				return
			}
		}
	}
	kind := d.StreamKind(rest)
	return kind, func(w *rdb.Writer) { w.Stream(kind, entries, rest, c.Spend) }
}
