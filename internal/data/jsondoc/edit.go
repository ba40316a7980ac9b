package jsondoc

import (
	"slices"

	"diskv/internal/data/seq"
)

// Store changes the entries of a document, and pays for that. It copies the new ones.
type Store interface {
	Splice(from, to int, add ...seq.Entry)
}

// Editor changes a document. An edit does nothing if its place does not exist, or has another kind. The
// caller keeps the document within [MaxDepth], and discards it if the budget has ended.
type Editor struct {
	d     document
	store Store
}

// Edit returns an editor for the entries that a store changes. If there are none, [Editor.Set] must give them a root.
func Edit(entries *seq.Seq, store Store, b Budget) *Editor {
	return &Editor{document{entries: entries, budget: b}, store}
}

// Build returns the entries of a document.
func Build(v Value) seq.Seq {
	var s plainStore
	Edit(&s.entries, &s, Free).Set(nil, v)
	return s.entries
}

type plainStore struct{ entries seq.Seq }

func (s *plainStore) Splice(from, to int, add ...seq.Entry) {
	s.entries = s.entries.Splice(from, to, add...)
}

// Root returns the present root.
func (e *Editor) Root() Node { return Node{&e.d, e.d.at(0).Value} }

// Find returns the present value at a place.
func (e *Editor) Find(p Place) (Node, bool) {
	s, found := e.locate(p)
	return Node{&e.d, s.value()}, found
}

// site is the position of a value within an entry.
type site struct {
	index int
	entry seq.Entry
	// Offsets in the value of the entry:
	start   int   // behind the name of a member
	around  []int // of the arrays and objects around the value, the outermost first
	at, end int   // of the value
}

func (s *site) value() []byte { return s.entry.Value[s.at:s.end] }

// enter makes the value the innermost of those around, and returns its content with the offset.
func (s *site) enter() (content []byte, at int) {
	content = contentOf(s.value())
	s.around = append(s.around, s.at)
	return content, s.end - len(content)
}

func siteOf(index int, e seq.Entry, start int) site {
	return site{index: index, entry: e, start: start, at: start, end: len(e.Value)}
}

func (e *Editor) locate(p Place) (s site, found bool) {
	s, found = siteOf(0, e.d.at(0), 0), e.d.budget.Spend(stepWork)
	for found && len(p) > 0 {
		var next step
		next, p = p.cut()
		if !e.d.budget.Spend(stepWork) {
			return s, false
		}
		found = e.descend(&s, next)
	}
	return s, found
}

func (e *Editor) descend(s *site, to step) (found bool) {
	switch value, named := s.value(), to.index < 0; {
	case value[0] == tagObjectBlock && named:
		_, index, serial, member := e.d.member(value[1:], to.name)
		found = member != nil
		if found {
			_, start := bounds(member)
			*s = siteOf(index, seq.Entry{Key: appendKey(make([]byte, 0, maxKeyBytes), value[1:], sectionElements, serial), Value: member}, start)
		}
	case value[0] == tagArrayBlock && !named:
		from, end := e.d.span(value[1:])
		found = to.index < end-from
		if found {
			*s = siteOf(from+to.index, e.d.at(from+to.index), 0)
		}
	case value[0] == tagObject && named:
		members, base := s.enter()
		_, at, end, exists := e.d.find(members, to.name)
		found = exists
		if found {
			s.at, s.end = base+at, base+end
		}
	case value[0] == tagArray && !named:
		elements, base := s.enter()
		at := e.d.skip(elements, to.index)
		found = at < len(elements)
		if found {
			_, size := bounds(elements[at:])
			s.at, s.end = base+at, base+at+size
		}
	}
	return found
}

func (e *Editor) splice(from, to int, add ...seq.Entry) {
	e.d.spanID = nil
	e.store.Splice(from, to, add...)
}

func (e *Editor) spreader() spreader { return spreader{document: &e.d, store: e.store} }

// patch replaces a range of bytes in the entry of a site, and corrects the lengths around it.
func (e *Editor) patch(s *site, from, to int, add ...[]byte) {
	old, growth := s.entry.Value, from-to
	for _, part := range add {
		growth += len(part)
	}
	var few [8]int
	lengths := append(few[:0], s.around...)
	for i, at := range slices.Backward(s.around) {
		var head [openHead]byte
		content, end := bounds(old[at:])
		lengths[i] = end - content + growth
		growth += len(appendHead(head[:0], old[at], lengths[i])) - content
	}
	if !e.d.budget.Hold(max(growth, 0)) || !e.d.budget.Spend((len(old)+growth)/4+stepWork*len(s.around)) {
		return
	}
	out, copied := make([]byte, 0, len(old)+growth), 0
	for i, at := range s.around {
		content, _ := bounds(old[at:])
		out, copied = appendHead(append(out, old[copied:at]...), old[at], lengths[i]), at+content
	}
	out = append(out, old[copied:from]...)
	for _, part := range add {
		out = appendPaced(out, part, e.d.budget)
	}
	out = append(out, old[to:]...)
	blocks := e.spreader()
	if reference := blocks.refer(out[s.start:]); isBlock(reference[0]) {
		out = slices.Concat(out[:s.start], reference)
		blocks.finish()
	}
	e.splice(s.index, s.index+1, seq.Entry{Key: s.entry.Key, Value: out})
}

// release removes the block of a value, if it has one, and all blocks within that.
func (e *Editor) release(value []byte) {
	if !isBlock(value[0]) || !e.d.budget.Spend(stepWork) {
		return
	}
	from, to := e.d.span(value[1:])
	e.releaseWithin(value[0], from, to)
	end, _, _ := e.d.search(value[1:], sectionEnd, nil)
	e.splice(from-1, end)
}

// releaseWithin releases the values of some entries of a block. Their blocks lie behind it, so no index changes.
func (e *Editor) releaseWithin(tag byte, from, to int) {
	if tag == tagStringBlock || from == to {
		return
	}
	var references [][]byte
	e.d.each(from, to, func(value []byte) bool {
		if tag == tagObjectBlock {
			_, value = cut(value)
		}
		if isBlock(value[0]) {
			references = append(references, value)
		}
		return true
	})
	for _, reference := range references {
		e.release(reference)
	}
}

// Set replaces the value at a place.
func (e *Editor) Set(p Place, v Value) {
	if len(p) == 0 {
		blocks := e.spreader()
		blocks.nextID = 1
		e.splice(0, e.d.entries.Len(), seq.Entry{Value: blocks.refer(v.encoded)})
		blocks.finish()
	} else if s, found := e.locate(p); found {
		e.release(s.value())
		e.patch(&s, s.at, s.end, v.encoded)
	}
}

// Add adds a last member to an object that lacks its name. It reports whether it has.
func (e *Editor) Add(object Place, name []byte, v Value) bool {
	s, found := e.locate(object)
	if !found || kindOf(s.value()[0]) != Object {
		return false
	}
	head := appendHead(make([]byte, 0, openHead), tagString, len(name))
	if s.value()[0] == tagObject {
		members, _ := s.enter()
		_, _, _, found = e.d.find(members, name)
		if !found {
			e.patch(&s, s.end, s.end, head, name, v.encoded)
		}
		return !found
	}
	id := s.value()[1:]
	nameIndex, _, _, member := e.d.member(id, name)
	if member != nil {
		return false
	}
	end, _, _ := e.d.search(id, sectionNames, nil)
	serial := uint64(0)
	if last := e.d.at(end - 1).Key; len(last) > len(id) {
		serial, _ = readNumber(last[len(id)+1:])
		serial++
	}
	key, blocks := appendNumber(appendKey(make([]byte, 0, maxKeyBytes), id, sectionElements, nil), serial), e.spreader()
	member = slices.Concat(head, name, blocks.refer(v.encoded))
	blocks.finish()
	e.splice(nameIndex, nameIndex, seq.Entry{Key: appendKey(nil, id, sectionNames, name), Value: key[len(id)+1:]})
	e.splice(end, end, seq.Entry{Key: key, Value: member})
	return true
}

// Delete removes the member or the element at a place other than the root.
func (e *Editor) Delete(p Place) {
	parent, last := p.cutLast()
	if last.index >= 0 {
		e.Splice(parent, last.index, last.index+1)
		return
	}
	switch s, found := e.locate(parent); {
	case !found:
	case s.value()[0] == tagObject:
		members, base := s.enter()
		if at, _, end, found := e.d.find(members, last.name); found {
			e.patch(&s, base+at, base+end)
		}
	case s.value()[0] == tagObjectBlock:
		if nameIndex, index, _, member := e.d.member(s.value()[1:], last.name); member != nil {
			_, value := cut(member)
			e.release(value)
			e.splice(nameIndex, nameIndex+1)
			e.splice(index, index+1)
		}
	}
}

// Splice replaces the elements of an array from an index up to, but not including, another one. Indexes
// beyond the array mean its end.
func (e *Editor) Splice(array Place, from, to int, add ...Value) {
	switch s, found := e.locate(array); {
	case !found:
	case s.value()[0] == tagArray:
		elements, base := s.enter()
		at := e.d.skip(elements, from)
		parts := make([][]byte, len(add))
		for i, v := range add {
			parts[i] = v.encoded
		}
		e.d.budget.Spend(stepWork * len(add))
		e.patch(&s, base+at, base+at+e.d.skip(elements[at:], to-from), parts...)
	case s.value()[0] == tagArrayBlock:
		id := s.value()[1:]
		first, end := e.d.span(id)
		from, to = first+min(from, end-first), first+min(to, end-first)
		e.releaseWithin(tagArrayBlock, from, to)
		key, entries, blocks := appendKey(nil, id, sectionElements, nil), make([]seq.Entry, len(add)), e.spreader()
		for i := 0; i < len(add) && e.d.budget.Spend(stepWork); i++ {
			entries[i] = seq.Entry{Key: key, Value: blocks.refer(add[i].encoded)}
		}
		blocks.finish()
		if e.d.budget.Spend(0) {
			e.splice(from, to, entries...)
		}
	}
}

// Append appends bytes to a string.
func (e *Editor) Append(p Place, text []byte) {
	switch s, found := e.locate(p); {
	case !found || kindOf(s.value()[0]) != String:
	case s.value()[0] != tagStringBlock:
		old := contentOf(s.value())
		e.patch(&s, s.at, s.end, appendHead(nil, tagString, len(old)+len(text)), old, text)
	default:
		_, end := e.d.span(s.value()[1:])
		last := e.d.at(end - 1)
		n := min(len(text), pieceBytes-len(last.Value))
		pieces := []seq.Entry{{Key: last.Key, Value: slices.Concat(last.Value, text[:n])}}
		for piece := range slices.Chunk(text[n:], pieceBytes) {
			pieces = append(pieces, seq.Entry{Key: last.Key, Value: piece})
		}
		e.splice(end-1, end, pieces...)
	}
}

// Merge applies a patch of RFC 7396 to the value at a place.
func (e *Editor) Merge(p Place, patch Value) {
	if target, found := e.Find(p); !found {
		return
	} else if patch.Kind() != Object || target.Kind() != Object {
		e.Set(p, e.withoutNulls(patch))
		return
	}
	p = slices.Clip(p)
	for name, member := range (Node{&e.d, patch.encoded}).Members() {
		place, v := p.Name(name), Value{encoded: member.encoded}
		e.d.budget.Spend(2*stepWork + len(place)/4)
		if member.Kind() == Null {
			e.Delete(place)
		} else if _, found := e.Find(place); found {
			e.Merge(place, v)
		} else {
			e.Add(p, name, e.withoutNulls(v))
		}
	}
}

// withoutNulls returns the result of a patch for an absent value.
func (e *Editor) withoutNulls(patch Value) Value {
	if patch.Kind() != Object || !e.d.budget.Spend(len(patch.encoded)/2) {
		return patch
	}
	return Value{encoded: e.appendWithoutNulls(make([]byte, 0, len(patch.encoded)+2*openHead), patch.encoded)}
}

func (e *Editor) appendWithoutNulls(dst, value []byte) []byte {
	if value[0] != tagObject {
		return appendPaced(dst, value, e.d.budget)
	}
	start := len(dst)
	dst = appendOpen(dst)
	for name, member := range (Node{&e.d, value}).Members() {
		if member.Kind() != Null {
			dst = e.appendWithoutNulls(append(appendHead(dst, tagString, len(name)), name...), member.encoded)
		}
	}
	e.d.budget.Spend(min(len(dst)-start, 1<<14) / 16)
	return closeHead(dst, start, tagObject)
}
