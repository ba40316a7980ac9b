package jsondoc

import (
	"bytes"
	"math/bits"
	"slices"

	"diskv/internal/data/seq"
)

// fits reports whether a value may stay within one entry.
func (d *document) fits(value []byte) bool {
	switch {
	case len(value) <= maxInline:
		return true
	case value[0] == tagString:
		return len(value) <= maxString
	case value[0] != tagArray:
		return false
	}
	rest, count := contentOf(value), 0
	for ; len(rest) > 0 && isNumber(rest[0]) && count < maxNumbers; count++ {
		_, rest = cut(rest)
	}
	d.budget.Spend(count * skipWork)
	return len(rest) == 0
}

// spreader turns large values into new blocks, behind all entries of a document. It writes the blocks in
// the order of their ids, so a value within a block waits in a queue.
type spreader struct {
	*document
	store Store

	nextID  uint64 // 0 until the first block
	waiting []waitingBlock
	batch   []seq.Entry
	bytes   []byte // of the batch
}

type waitingBlock struct{ reference, value []byte }

// A batch of entries ends at one of these limits.
const (
	batchEntries = 512
	batchBytes   = 64 << 10
)

// refer returns the bytes that stand for a value in an entry. A large value then waits for finish.
func (s *spreader) refer(value []byte) []byte {
	if s.fits(value) {
		return value
	}
	if s.nextID == 0 {
		last, _ := readNumber(s.at(s.entries.Len() - 1).Key)
		s.nextID = last + 1
	}
	reference := appendNumber([]byte{value[0] - tagString + tagStringBlock}, s.nextID)
	s.nextID++
	s.waiting = append(s.waiting, waitingBlock{reference, value})
	return reference
}

// finish writes the blocks of all values that wait.
func (s *spreader) finish() {
	for i := 0; i < len(s.waiting) && s.budget.Spend(4*stepWork); i++ {
		tag, id, content := s.waiting[i].reference[0], s.waiting[i].reference[1:], contentOf(s.waiting[i].value)
		key := appendKey(make([]byte, 0, maxKeyBytes), id, sectionElements, nil)
		s.add(id, nil, []byte{tag}, nil)
		switch tag {
		case tagStringBlock:
			s.addPieces(key, content)
		case tagArrayBlock:
			for element := []byte(nil); len(content) > 0 && s.budget.Spend(skipWork); {
				element, content = cut(content)
				s.add(key, nil, s.refer(element), nil)
			}
		case tagObjectBlock:
			s.addMembers(id, key, content)
		}
	}
	s.flush()
}

func (s *spreader) addPieces(key, text []byte) {
	for piece := range slices.Chunk(text, pieceBytes) {
		if !s.budget.Spend(stepWork) {
			return
		}
		s.add(key, nil, piece, nil)
	}
}

func (s *spreader) addMembers(id, key, members []byte) {
	type listed struct{ at, serial uint32 }
	const listedBytes = 16 // in a slice that doubles
	var names []listed
	var room [9]byte
	for rest := members; len(rest) > 0; {
		if !s.budget.Hold(listedBytes) || !s.budget.Spend(stepWork) {
			return
		}
		at := len(members) - len(rest)
		var name, value []byte
		name, rest = cut(rest)
		value, rest = cut(rest)
		s.add(key, appendNumber(room[:0], uint64(len(names))), name, s.refer(value))
		names = append(names, listed{uint32(at), uint32(len(names))})
		s.budget.Spend(len(name) / 4)
	}
	const compareWork = 32
	if !s.budget.Spend(compareWork * len(names) * bits.Len(uint(len(names)))) {
		return
	}
	slices.SortFunc(names, func(a, b listed) int {
		s.budget.Pass(compareWork)
		return bytes.Compare(contentOf(members[a.at:]), contentOf(members[b.at:]))
	})
	key = appendKey(key[:0], id, sectionNames, nil)
	for _, name := range names {
		if !s.budget.Spend(stepWork) {
			return
		}
		s.add(key, contentOf(members[name.at:]), appendNumber(room[:0], uint64(name.serial)), nil)
	}
}

// add adds an entry whose key and value have two parts each.
func (s *spreader) add(key, moreKey, value, moreValue []byte) {
	start := len(s.bytes)
	s.bytes = appendPaced(append(s.bytes, key...), moreKey, s.budget)
	middle := len(s.bytes)
	s.bytes = append(appendPaced(s.bytes, value, s.budget), moreValue...)
	s.batch = append(s.batch, seq.Entry{Key: s.bytes[start:middle], Value: s.bytes[middle:]})
	if len(s.batch) == batchEntries || len(s.bytes) >= batchBytes {
		s.flush()
	}
}

func (s *spreader) flush() {
	if end := s.entries.Len(); len(s.batch) > 0 {
		s.store.Splice(end, end, s.batch...)
	}
	s.batch = s.batch[:0]
	s.bytes = s.bytes[:0]
	s.spanID = nil
}
