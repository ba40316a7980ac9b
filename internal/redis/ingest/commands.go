package ingest

import (
	"cmp"
	"fmt"
	"iter"
	"strconv"

	"diskv/internal/redis/rdb"
)

// smallBytes bounds the value of a key that one command creates.
const smallBytes = 512 << 10

// elementOverhead bounds the bytes of a length, a score and a date in a payload.
const elementOverhead = 16

// The frequent words. Nobody changes them.
var (
	wordSet, wordDate, wordRestore, wordAbsolute = []byte("SET"), []byte("PXAT"), []byte("RESTORE"), []byte("ABSTTL")
	wordZero                                     = []byte("0")
)

func decimal(n int64) []byte {
	if n == 0 {
		return wordZero
	}
	return strconv.AppendInt(nil, n, 10)
}

// Length returns the length of a part as STRLEN, LLEN and their kind count it.
func Length(v *rdb.Value) int {
	switch v.Kind {
	case rdb.KindString:
		return len(v.Strings[0])
	case rdb.KindHash:
		return len(v.Strings) / 2
	case rdb.KindStream:
		return len(v.Stream.Entries)
	case rdb.KindList, rdb.KindSet, rdb.KindZSet:
		return len(v.Strings)
	case rdb.KindModule:
		return 1
	}
	panic(fmt.Sprintf("ingest: a value of kind %d has no length", v.Kind))
}

// elements yields the strings of a part, to which the limit of values applies.
func elements(v *rdb.Value) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, s := range v.Strings {
			if !yield(s) {
				return
			}
		}
		for i := 0; v.Stream != nil && i < len(v.Stream.Entries); i++ {
			for s := range v.Stream.Entries[i].Fields.All() {
				if !yield(s) {
					return
				}
			}
		}
	}
}

// IsSmall reports whether a record has a whole value that fits into one argument.
func (o Options) IsSmall(r *rdb.Record) bool {
	if r.Value.Kind == rdb.KindModule {
		return moduleBytes(r.Value.Module) <= cmp.Or(o.MaxValue, maxValue)
	}
	if !r.First || !r.Last || r.Value.Kind == rdb.KindString {
		return r.First && r.Last
	}
	size := 0
	if r.Value.Stream != nil {
		_, size = r.Value.Stream.Size()
	}
	for _, s := range r.Value.Strings {
		size += len(s) + elementOverhead
	}
	// Only RESTORE creates a stream without entries and groups.
	bare := r.Value.Stream != nil && len(r.Value.Stream.Entries)+len(r.Value.Stream.Groups) == 0
	return bare || size <= min(smallBytes, cmp.Or(o.MaxValue, maxValue))
}

// Encoded returns a small value as the argument of SET for a string, and otherwise of RESTORE.
func Encoded(v *rdb.Value) []byte {
	if v.Kind == rdb.KindString {
		return v.Strings[0]
	}
	return v.Encode()
}
