package str

import (
	"bytes"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// firstMaxTable bounds the table of an LCS at feature level 0.1, whatever the limit on values.
// As in Redis, the bounds count four bytes for each cell.
const firstMaxTable = 64 << 20

// embeddedString is the most bytes that Redis 7.0 keeps beside their header.
const embeddedString = 44

// parseFirstCountSpan is parseBitSpan for BITCOUNT at feature level 0.1, which needs an end.
func parseFirstCountSpan(c *command.Call) (s bitSpan, ok bool) {
	if len(c.Args) == 3 || len(c.Args) > 5 {
		c.Fail(command.ErrSyntax)
		return s, false
	}
	s.start, ok = integerOr(c, 2, 0)
	if ok {
		s.end, ok = integerOr(c, 3, -1)
	}
	if ok && !s.reversed() {
		s.unit, ok = bitUnit(c, 4)
	}
	return s, ok
}

// openBitsAtFirst is [openBits] at feature level 0.1, where an absent key hides a wrong range.
func openBitsAtFirst(c *command.Call, ifAbsent int, parse func() (bitSpan, bool)) (it keyspace.Item, s bitSpan, ok bool) {
	it, ok = c.GetString(c.Args[1])
	if !ok {
		c.Number(ifAbsent)
		return it, s, false
	}
	s, ok = parse()
	return it, s, ok
}

// formerAppendWork is [appendWork] below [release.CheapLoops]. Of several APPENDs in a row to one key, only the first one
// copies the value: the copy has spare capacity in proportion to its length.
func formerAppendWork(c *command.Call, key []byte, n, more int) int {
	const copies = 8 // of a byte, while a value grows by a quarter at a time
	if c.Budget.Appended != nil && bytes.Equal(c.Budget.Appended, key) {
		return work.Again + copies*more
	}
	return work.Again + len(key) + n
}

// firstNumKeysRefusal is [numKeysRefusal] at feature level 0.1.
func firstNumKeysRefusal(n int64, complete bool) string {
	switch {
	case n <= 0:
		return "ERR invalid numkeys value"
	case complete:
		return ""
	}
	return "ERR wrong number of key-value pairs"
}
