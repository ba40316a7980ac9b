package value

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"

	"diskv/internal/data/datatype"
	"diskv/internal/data/seq"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

const scanDefaultCount = 10

// Limits of one page, so that it does not delay other commands. From feature level 0.2 on they do
// not apply to scripts and logged commands, which may pause.
const (
	ScanMaxKeys  = 10_000  // visited keys
	ScanMaxReply = 1 << 20 // bytes, after which it visits no further key
)

// ScanOptions are the arguments of SCAN and its relatives, from the cursor on.
type ScanOptions struct {
	Cursor   uint64
	Pattern  []byte // nil: all
	Count    int64
	MaxBytes int  // after which a page ends
	Bare     bool // names without their values
	Typed    bool
	Kind     keyspace.Type // of the keys, if typed; 0: an unknown type, which no key has
}

// parseCursor parses argument i, like [command.Call.Integer].
func parseCursor(c *command.Call, i int) (uint64, bool) {
	const longest = 32
	cursor, err := strconv.ParseUint(string(command.Cut(c.Args[i], longest)), 10, 64)
	if err != nil || len(c.Args[i]) > longest {
		c.Fail(command.ErrCursor)
		return 0, false
	}
	return cursor, true
}

// ParseScanOptions parses the arguments of a scan from its cursor on. kind is the type of the
// collection, or 0 for keys. If they are wrong, it fails the call and returns false.
func ParseScanOptions(c *command.Call, first int, kind keyspace.Type) (o ScanOptions, ok bool) {
	cursor, ok := parseCursor(c, first)
	if !ok {
		return o, false
	}
	o = ScanOptions{Cursor: cursor, Count: scanDefaultCount, MaxBytes: ScanMaxReply}
	maxCount := int64(ScanMaxKeys)
	if c.Has(release.LoggedCursors) && (c.InScript || c.Logged) {
		maxCount, o.MaxBytes = math.MaxInt64, math.MaxInt
	}
	p := OptionsFrom(c, first+1)
	for p.More() {
		switch of, misplaced := bareOption(p.Peek()); {
		case p.TakeIf(of != 0 && c.Uses(release.ScanWithoutValues)):
			p.Require(kind == of, misplaced)
			o.Bare = true
		case p.Takes("MATCH", 1):
			o.Pattern = p.Bytes()
		case p.Takes("COUNT", 1):
			o.Count = min(p.IntegerFrom(1, command.ErrSyntax), maxCount)
		case kind == 0 && p.Takes("TYPE", 1):
			name := command.Cut(p.Bytes(), ShownName)
			o.Typed, o.Kind = true, keyspace.Type(datatype.Named(string(name), cmp.Or(c.Level, release.Current)))
			if o.Kind == 0 && c.Has(release.ValkeyErrors) {
				p.Fail(fmt.Sprintf("ERR unknown type name '%s'", name))
			}
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	return o, p.OK()
}

// bareOption returns the type whose scan a word limits to names, and the error for other scans.
func bareOption(word []byte) (kind keyspace.Type, misplaced string) {
	switch {
	case command.Is(word, "NOVALUES"):
		return keyspace.TypeHash, "ERR NOVALUES option can only be used in HSCAN"
	case command.Is(word, "NOSCORES"):
		return keyspace.TypeZSet, "ERR NOSCORES option can only be used in ZSCAN"
	}
	return 0, ""
}

// ScanDictionary returns HSCAN or SSCAN key cursor [MATCH pattern] [COUNT n] [NOVALUES]. A
// compact dictionary arrives in one reply.
func ScanDictionary(kind keyspace.Type, compact Compact) func(*command.Call) {
	return func(c *command.Call) {
		v, o, ok := BeginScan(c, kind)
		if !ok {
			return
		}
		h := draft.AsHash(v) // a set is like a hash without dates
		d := h.Stored()
		var page iter.Seq2[int, seq.Entry]
		var next uint64
		if d.Hashed() {
			page, next = Page(&d.Collection, nil, d.Len(), o)
		} else {
			page, next = SmallPage(&d.Collection, compact, d.Name, o)
		}
		var found [][]byte
		for _, e := range page {
			if Scanned(c, o, d.Name(e)) && !h.Expired(d.Name(e)) {
				found = append(found, d.Name(e))
				if kind == keyspace.TypeHash && !o.Bare {
					found = append(found, e.Value)
				}
			}
		}
		EndScan(c, next, found)
	}
}

// BeginScan parses a scan of a collection. It returns false if the command is finished. As
// in Redis, an absent key hides wrong options.
func BeginScan(c *command.Call, kind keyspace.Type) (v draft.Collection, o ScanOptions, ok bool) {
	_, ok = parseCursor(c, 2)
	if !ok || c.Checking() {
		return v, o, false
	}
	v = draft.Open(c, c.Args[1], kind)
	if !v.Existed {
		EndScan(c, 0, nil)
		return v, o, false
	}
	o, ok = ParseScanOptions(c, 2, kind)
	return v, o, ok
}

// Page returns the entries for one reply, and the next cursor. The scanned keys
// consist of a prefix and a hashed name, and end at an index. Names with equal hashes stay
// together.
func Page(v *draft.Collection, prefix []byte, end int, o ScanOptions) (page iter.Seq2[int, seq.Entry], next uint64) {
	if o.Cursor > math.MaxUint32 {
		return v.Forward(0, 0), 0
	}
	hash := func(e seq.Entry) uint32 { return binary.BigEndian.Uint32(e.Key[len(prefix):]) }
	from, _, _ := v.Search(binary.BigEndian.AppendUint32(slices.Clip(prefix), uint32(o.Cursor)))
	last, size := uint32(0), 0
	for i, e := range v.Forward(from, end) {
		if (int64(i-from) >= o.Count || size > o.MaxBytes) && hash(e) != last {
			return v.Forward(from, i), uint64(hash(e))
		}
		last, size = hash(e), size+e.Size()
	}
	return v.Forward(from, end), 0
}

// Scanned reports whether a name belongs into the reply of a scan.
func Scanned(c *command.Call, o ScanOptions, name []byte) bool {
	g := work.Glob{Pattern: o.Pattern, Budget: c.Budget}
	const gathered = 64 // bytes for a name and its value in a slice
	return c.Spend(work.Entry) && (o.Pattern == nil || g.Match(name)) && c.Budget.Hold(gathered)
}

// EndScan appends the reply of a scan.
func EndScan(c *command.Call, next uint64, found [][]byte) {
	c.Array(2)
	c.Out = resp.AppendBulkString(c.Out, strconv.FormatUint(next, 10))
	c.Array(len(found))
	for _, b := range found {
		c.Bytes(b)
	}
}
