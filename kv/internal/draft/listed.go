package draft

import (
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
)

// Redis 7.2 and Valkey keep a small set of strings in a listpack, so its members come back in the order of
// their insertion. Nobody promises that order, but programs show it in SMEMBERS and in the ties of SORT. Such a set
// therefore has a form of its own, which is searched like a small hash. A set takes it with its first member
// that is no integer, and leaves it for the sorted form when it outgrows a listpack.

// The form of a set in the order of insertion, and its most members. Both belong to the log format.
const (
	ListedForm = 3
	listedSet  = 128
)

// Small reports whether the keys of a form are plain names.
func Small(form uint8) bool { return form == SmallForm || form == ListedForm }

func isText(e seq.Entry) bool {
	_, integer := resp.ParseInt(e.Key)
	return !integer
}

// mayList reports whether the dictionary may take the listed form with a number of members.
func (d *Dictionary) mayList(members int) bool {
	return d.Kind == keyspace.TypeSet && d.Entries.Form == SmallForm && members <= listedSet && d.C.Has(release.ListedSets)
}

// insert adds a new entry at the index that find has returned.
func (d *Dictionary) insert(i int, e seq.Entry) {
	if d.mayList(d.Len()+1) && isText(e) {
		d.Entries.Form, i = ListedForm, d.Len()
	}
	d.Splice(i, i, e)
	if d.Entries.Form == ListedForm && d.Len() > listedSet {
		d.refill(SmallForm)
	}
}

// fillListed is Fill for members that take the listed form. It returns false for others.
func (d *Dictionary) fillListed(entries []seq.Entry) bool {
	if !d.mayList(len(entries)) || !slices.ContainsFunc(entries, isText) {
		return false
	}
	var table [2 * listedSet]uint8 // by hash: 1 plus the index of a kept member
	kept := entries[:0]
	for _, e := range entries {
		at := uint8(HashOf(e.Key))
		for table[at] != 0 && !sameKey(kept[table[at]-1], e) {
			at++
		}
		if table[at] == 0 {
			kept = append(kept, e)
			table[at] = uint8(len(kept))
		}
	}
	d.Entries.Form = ListedForm
	d.Splice(0, 0, kept...)
	return true
}
