package census

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// A prefix is a name whose ids are replaced, such as user:<id>:cart. Some ids cannot be recognised, as in user:alice:cart, and then each
// key has a prefix of its own. So a full table folds its smaller half into coarser prefixes: first user:*, and then [Other].

// Other stands for the keys of the smallest prefixes.
const Other = "*"

const (
	// MostPrefixes is the number of prefixes in a result, besides Other.
	MostPrefixes = 256
	tableSize    = 4 * MostPrefixes
	// nameBytes is the part of a name that decides its prefix.
	nameBytes = 128
	// shortestStem keeps the letters at the start of a hexadecimal id out of a prefix.
	shortestStem = 3
	placeholder  = "<id>"
	anyRest      = ":*"
)

// Prefix sums up the keys of one prefix in one database.
type Prefix struct {
	ID
	Keys         int64
	Lasting      int64  // keys without an expiry
	Memory, Disk int64  // bytes
	Largest      string // the beginning of the name of the largest key
	LargestBytes int64
}

func (p *Prefix) merge(q *Prefix) {
	p.Keys += q.Keys
	p.Lasting += q.Lasting
	p.Memory += q.Memory
	p.Disk += q.Disk
	if q.LargestBytes > p.LargestBytes {
		p.Largest = q.Largest
		p.LargestBytes = q.LargestBytes
	}
}

// prefixes is the table of a census. A key of its map is the database in one byte, and the prefix.
type prefixes struct {
	table map[string]*Prefix
	name  []byte // scratch
}

func (t *prefixes) add(k *Key) {
	if len(t.table) >= tableSize {
		t.shrink(tableSize / 2)
	}
	name := k.Name[:min(len(k.Name), nameBytes)]
	t.name = appendPrefix(append(t.name[:0], byte(k.DB)), name)
	p := t.entry(t.name)
	p.Keys++
	p.Memory += k.Memory
	p.Disk += k.Disk
	if !k.Expires {
		p.Lasting++
	}
	if k.Bytes() > p.LargestBytes {
		p.Largest = string(name)
		p.LargestBytes = k.Bytes()
	}
}

// entry returns the sums for a key of the table, and adds them if they are missing.
func (t *prefixes) entry(key []byte) *Prefix {
	if p := t.table[string(key)]; p != nil {
		return p
	}
	if t.table == nil {
		t.table = make(map[string]*Prefix)
	}
	own := string(key)
	p := &Prefix{ID: ID{int(own[0]), own[1:]}}
	t.table[own] = p
	return p
}

// sorted returns the largest entries first.
func (t *prefixes) sorted() []*Prefix {
	all := make([]*Prefix, 0, len(t.table))
	for _, p := range t.table {
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b *Prefix) int {
		return cmp.Or(cmp.Compare(b.Memory+b.Disk, a.Memory+a.Disk), a.Compare(b.ID))
	})
	return all
}

// shrink keeps so many of the largest entries, and Other.
func (t *prefixes) shrink(size int) {
	t.fold(size, coarser)
	t.fold(size, func(string) string { return Other })
}

// fold moves all but the largest entries to other prefixes.
func (t *prefixes) fold(kept int, into func(prefix string) string) {
	all := t.sorted()
	small := all[min(kept, len(all)):]
	for _, p := range small {
		delete(t.table, string(tableKey(p.DB, p.Name)))
	}
	for _, p := range small {
		t.entry(tableKey(p.DB, into(p.Name))).merge(p)
	}
}

func tableKey(db int, prefix string) []byte { return append([]byte{byte(db)}, prefix...) }

// coarser returns the prefix that takes the keys of a small one.
func coarser(prefix string) string {
	first, _, hasMore := strings.Cut(prefix, ":")
	if !hasMore {
		return Other
	}
	return first + anyRest
}

func (t *prefixes) largest() (all []Prefix) {
	t.shrink(MostPrefixes)
	for _, p := range t.sorted() {
		all = append(all, *p)
	}
	return all
}

// appendPrefix appends the prefix of a name. An id is a word with a digit, or else the last word. That is the rule by which
// kv/internal/deletions groups keys, but the first word keeps its text up to a separator, as in celery-task-meta-<id>.
func appendPrefix(dst, name []byte) []byte {
	hasID := false
	for first := true; ; first = false {
		word, rest, more := bytes.Cut(name, []byte{':'})
		digit := slices.IndexFunc(word, isDigit)
		switch {
		case digit >= 0:
			hasID = true
			dst = append(dst, stem(word, digit, first)...)
			dst = append(dst, placeholder...)
		case more || hasID:
			dst = append(dst, word...)
		default:
			dst = append(dst, placeholder...)
		}
		if !more {
			return dst
		}
		dst = append(dst, ':')
		name = rest
	}
}

// stem returns the part of a word that precedes its id. digit is the index of its first digit.
func stem(word []byte, digit int, first bool) []byte {
	end := 0
	if !slices.ContainsFunc(word[digit:], isNoDigit) {
		end = digit
	} else if first {
		end = bytes.LastIndexAny(word[:digit], "-_./") + 1
	}
	if end < shortestStem {
		return nil
	}
	return word[:end]
}

func isDigit(b byte) bool   { return '0' <= b && b <= '9' }
func isNoDigit(b byte) bool { return !isDigit(b) }
