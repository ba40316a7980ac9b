package dated

import (
	"bytes"
	"maps"
	"slices"

	"diskv/internal/data/seq"
)

// Narrow returns two versions of a hash with only the fields whose value or date differs. The results serve only for
// reading their fields and dates.
func Narrow(old, next *seq.Seq) (before, after seq.Seq) {
	names := map[string]bool{}
	seq.Diff(old, next, func(int) bool { return true }, func(d seq.Difference) {
		switch {
		case !bytes.HasPrefix(d.Key, []byte(lastHash)):
			names[string(d.Key[hashBytes:])] = true
		case string(d.Key) < timeSection:
			names[string(d.Key[sectionBytes:])] = true
		}
	})
	return only(old, names), only(next, names)
}

// only returns a hash with the rows of some fields.
func only(entries *seq.Seq, names map[string]bool) seq.Seq {
	values := map[string][]byte{endKey: entries.At(entries.Len() - 1).Value}
	for name := range names {
		key := fieldKeyOf([]byte(name))
		if _, value, found := entries.Search(key); found {
			values[string(key)] = value
		}
		if _, stamp, found := entries.Search([]byte(nameSection + name)); found {
			values[nameSection+name] = stamp
			values[timeSection+string(stamp)+name] = nil
		}
	}
	var rows []seq.Entry
	for _, key := range slices.Sorted(maps.Keys(values)) {
		rows = append(rows, seq.Entry{Key: []byte(key), Value: values[key]})
	}
	empty := seq.Seq{Form: Form}
	return empty.Splice(0, 0, rows...)
}
