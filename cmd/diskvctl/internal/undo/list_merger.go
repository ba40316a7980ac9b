package undo

import (
	"iter"
	"slices"

	"diskv/kv"
)

// [lost.place] may walk the whole list for each loss. So many losses of a long list are placed together: one walk of the list
// before the oldest loss orders all elements that it had. Of each later version, only the changed parts are read. Elements
// that have arrived since then count as newer, wherever they were inserted.

// From these sizes on, the losses of a list are placed together.
const (
	manyLosses    = 16
	manyListBytes = 16 << 20 // of the lists before all losses
)

// listPart has the returning elements of a loss that have no place yet. They begin at the producers' end.
type listPart struct {
	*loss
	rest []element
}

// version returns the list before the loss.
func (s *loss) version() kv.Value {
	if s.whole.Exists() {
		return s.whole
	}
	return s.before
}

// orderList returns the elements of some parts from the producers' end. The newest part comes first.
func (l *lost) orderList(parts []*listPart) (elements []element, err error) {
	walked := 0
	for _, p := range parts {
		if p.before.Exists() {
			walked += p.before.Bytes()
		}
	}
	if len(parts) >= manyLosses && walked >= manyListBytes {
		return l.placeTogether(parts)
	}
	for _, p := range parts {
		elements, err = l.place(elements, p.loss, p.rest)
		if err != nil {
			return nil, err
		}
	}
	return elements, nil
}

// placeTogether is [lost.orderList] in a time that follows the size of one list and of its changes.
func (l *lost) placeTogether(parts []*listPart) ([]element, error) {
	m := listMerger{waiting: map[string][]*listPart{}}
	for _, p := range slices.Backward(parts) {
		m.await(p)
	}
	var walked *kv.Collection
	for _, p := range slices.Backward(parts) {
		if len(p.rest) == 0 {
			continue
		}
		item, err := p.version().Load()
		if err != nil {
			return nil, err
		}
		changed := item.Collection
		if walked != nil {
			_, changed = walked.Narrow(item.Collection)
		}
		walked = item.Collection
		m.follow(changed.ListElements(l.side == Right))
		if err := changed.Err(); err != nil {
			return nil, err
		}
		m.placed = append(m.placed, reversed(p.rest)...)
		p.rest = nil
	}
	slices.Reverse(m.placed)
	return m.placed, nil
}

// listMerger interleaves parts like a list that has them all. Each part keeps its own order.
type listMerger struct {
	waiting map[string][]*listPart // by their next element
	placed  []element              // from the consumers' end
}

// await lets a part wait for its next element.
func (m *listMerger) await(p *listPart) {
	if len(p.rest) > 0 {
		next := string(p.rest[len(p.rest)-1][0])
		m.waiting[next] = append(m.waiting[next], p)
	}
}

// follow places each element of a list for which a part waits.
func (m *listMerger) follow(fromConsumers iter.Seq[[]byte]) {
	for e := range fromConsumers {
		p := m.take(e)
		if p == nil {
			continue
		}
		last := len(p.rest) - 1
		m.placed = append(m.placed, p.rest[last])
		p.rest = p.rest[:last]
		m.await(p)
	}
}

// take removes and returns the first unfinished part that waits for an element, or nil.
func (m *listMerger) take(e []byte) *listPart {
	queue := m.waiting[string(e)]
	for i, p := range queue {
		if len(p.rest) == 0 {
			continue
		}
		if i+1 < len(queue) {
			m.waiting[string(e)] = queue[i+1:]
		} else {
			delete(m.waiting, string(e))
		}
		return p
	}
	delete(m.waiting, string(e))
	return nil
}
