package jsondoc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"diskv/internal/data/seq"
)

// Check returns the first violation of the invariants on which nodes and editors rely. The entries before
// first have passed a check, and last means that no more follow.
func Check(entries *seq.Seq, first int, last bool) error {
	c := checker{entries: entries}
	for i, e := range entries.Forward(max(first-1, 0), entries.Len()) {
		if i >= first && !c.entry(i, e) {
			return fmt.Errorf("entry %d is no part of a JSON document", i)
		}
		c.previous = e
	}
	if !last {
		return nil
	}
	return checkBlocks(entries)
}

// checker checks an entry against earlier ones.
type checker struct {
	entries  *seq.Seq
	previous seq.Entry
	id       []byte // of the present block
	tag      byte
}

func (c *checker) entry(i int, e seq.Entry) bool {
	if i == 0 {
		return len(e.Key) == 0 && validEntry(e.Value)
	}
	size, order := validNumber(e.Key), bytes.Compare(c.previous.Key, e.Key)
	if size == 0 || order > 0 {
		return false
	}
	id, rest := e.Key[:size], e.Key[size:]
	if len(rest) == 0 {
		return order < 0 && len(e.Value) == 1 && isBlock(e.Value[0])
	}
	if !bytes.Equal(id, c.id) {
		at, head, found := c.entries.Search(id)
		if !found || at >= i || len(head) != 1 {
			return false
		}
		c.id, c.tag = id, head[0]
	}
	switch section, rest := rest[0], rest[1:]; {
	case c.tag == tagStringBlock:
		return section == sectionElements && len(rest) == 0 && len(e.Value) > 0 && len(e.Value) <= pieceBytes &&
			(order < 0 || len(c.previous.Value) == pieceBytes)
	case c.tag == tagArrayBlock:
		return section == sectionElements && len(rest) == 0 && validEntry(e.Value)
	case order == 0:
		return false
	case section == sectionElements:
		name := validSize(e.Value, 0)
		return len(rest) > 0 && validNumber(rest) == len(rest) && name > 0 && kindOf(e.Value[0]) == String && validEntry(e.Value[name:])
	case section == sectionNames:
		_, member, found := c.entries.Search(appendKey(nil, id, sectionElements, e.Value))
		return found && validSize(member, 0) > 0 && bytes.Equal(contentOf(member), rest)
	}
	return false
}

// validNumber returns the size of the id or serial at the beginning of b, or 0. Its successors cannot overflow.
func validNumber(b []byte) int {
	var room [9]byte
	if n, size := readNumber(b); n < 1<<62 && len(appendNumber(room[:0], n)) == size {
		return size
	}
	return 0
}

// validEntry checks the whole value of an entry.
func validEntry(b []byte) bool {
	if len(b) > 1 && isBlock(b[0]) {
		return validNumber(b[1:]) == len(b)-1
	}
	return len(b) > 0 && validSize(b, MaxDepth) == len(b)
}

// validSize returns the size of the first value, or 0 if that is malformed, a block, or too deep.
func validSize(b []byte, depth int) int {
	if len(b) == 0 {
		return 0
	}
	tag := b[0]
	if decimal := tag > tagDecimal && tag <= tagDecimal+maxScale; decimal || tag >= tagString && tag <= tagObject {
		if length, n := binary.Uvarint(b[1:]); n <= 0 || !decimal && length > uint64(len(b)) {
			return 0
		}
	} else if tag > tagUnsigned {
		return 0
	}
	content, end := bounds(b)
	if end > len(b) {
		return 0
	}
	if f := floatOf(b); math.IsInf(f, 0) || math.IsNaN(f) {
		return 0
	}
	if (tag == tagArray || tag == tagObject) && (depth == 0 || !validContent(b[content:end], tag == tagObject, depth-1)) {
		return 0
	}
	return end
}

func validContent(b []byte, named bool, depth int) bool {
	count := 0
	for ; len(b) > 0; count++ {
		size := validSize(b, depth)
		if size == 0 || named && count%2 == 0 && kindOf(b[0]) != String {
			return false
		}
		b = b[size:]
	}
	return !named || count%2 == 0
}

// checkBlocks checks that valid entries form one tree, in which each member has its name.
func checkBlocks(entries *seq.Seq) error {
	type reference struct {
		tag   byte
		depth int
	}
	awaited, present, missing := map[string]reference{}, reference{}, 0 // missing counts entries of the present block
	for i, e := range entries.Forward(0, entries.Len()) {
		value := e.Value
		switch _, size := readNumber(e.Key); {
		case i == 0:
		case size == len(e.Key):
			present = awaited[string(e.Key)]
			delete(awaited, string(e.Key))
			if missing != 0 || present.tag != value[0] || present.depth > MaxDepth+1 {
				return fmt.Errorf("entry %d begins a block at a wrong place", i)
			}
			if present.tag == tagStringBlock {
				missing = 1
			}
			continue
		case present.tag == tagStringBlock:
			missing = 0
			continue
		case e.Key[size] == sectionNames:
			missing--
			continue
		case present.tag == tagObjectBlock:
			missing++
			_, value = cut(value)
		}
		if isBlock(value[0]) {
			if _, repeated := awaited[string(value[1:])]; repeated {
				return fmt.Errorf("entry %d shares a block", i)
			}
			awaited[string(value[1:])] = reference{value[0], present.depth + 1}
		}
	}
	if entries.Len() == 0 || len(awaited) > 0 || missing != 0 {
		return errors.New("the JSON document is not whole")
	}
	return nil
}
