package keyspace

import (
	"iter"
	"slices"

	"diskv/shard"
)

// The journal has the steps of a command, but a history needs the result for each key. The two differ after a flush, which is one
// record for any number of keys, and after a swap, which takes the content of a database to another number.

// NetChange is the result of a command for one key. The zero item stands for an absent key.
type NetChange struct {
	DB            uint8
	Key           []byte
	Before, After Item
}

// Net has the results of the present command. It is valid until that commits, and needs a watcher that keeps old entries.
type Net struct {
	space   *Space
	start   map[uint8]*content // of each touched database, before the command
	numbers []uint8            // of these databases, ascending
	edits   map[*content]*edits
}

// edits has the changes that a command has made within one content, under whichever numbers.
type edits struct {
	first   map[string]*Change // the first record of each key
	records []*Change          // the newest first
}

// Net returns the results of the present command.
func (s *Space) Net() *Net {
	n := &Net{space: s, start: map[uint8]*content{}, edits: map[*content]*edits{}}
	for i := s.Journal.Len() - 1; i >= 0; i-- {
		if c := s.Journal.At(i); c.Undo == nil {
			n.takeBack(c)
		}
	}
	slices.Sort(n.numbers)
	return n
}

// takeBack moves the start before a record.
func (n *Net) takeBack(c *Change) {
	number := c.DB.Number
	if n.start[number] == nil {
		n.start[number] = c.DB.content
		n.numbers = append(n.numbers, number)
	}
	if c.Vacated != nil {
		n.start[number] = c.Vacated.db.content
		return
	}
	e := n.edits[n.start[number]]
	if e == nil {
		e = &edits{first: map[string]*Change{}}
		n.edits[n.start[number]] = e
	}
	e.first[string(c.Before.Key())] = c
	e.records = append(e.records, c)
}

// Of yields the changes of one key, in all databases.
func (n *Net) Of(key []byte) iter.Seq[NetChange] {
	return func(yield func(NetChange) bool) {
		for _, number := range n.numbers {
			if !n.visit(number, key, yield) {
				return
			}
		}
	}
}

// All yields all changes, by database.
func (n *Net) All(yield func(NetChange) bool) {
	for _, number := range n.numbers {
		for key := range n.keys(number) {
			if !n.visit(number, key, yield) {
				return
			}
		}
	}
}

// visit yields the change of a key, if it has one, and returns false if no more are wanted.
func (n *Net) visit(number uint8, key []byte, yield func(NetChange) bool) bool {
	id, start := shard.Of(key), n.start[number]
	c := NetChange{DB: number}
	c.After, _ = n.space.DBs[number].Get(id, key)
	if first := n.edits[start].firstOf(key); first == nil {
		c.Before, _ = start.Get(id, key)
	} else if first.Existed {
		c.Before = first.Before
	}
	switch c.Before {
	case c.After:
		return true
	case Item{}:
		c.Key = c.After.Key()
	default:
		c.Key = c.Before.Key()
	}
	return yield(c)
}

func (e *edits) firstOf(key []byte) *Change {
	if e == nil {
		return nil
	}
	return e.first[string(key)]
}

// keys yields once each key of a database that may have changed.
func (n *Net) keys(number uint8) iter.Seq[[]byte] {
	start, end := n.start[number], n.space.DBs[number].content
	e := n.edits[start]
	return func(yield func([]byte) bool) {
		if e != nil {
			for _, c := range slices.Backward(e.records) {
				if key := c.Before.Key(); e.firstOf(key) == c && !yield(key) {
					return
				}
			}
		}
		if start == end {
			return
		}
		for key := range start.keys {
			if e.firstOf(key) == nil && !yield(key) {
				return
			}
		}
		for key := range end.keys {
			_, existed := start.Get(shard.Of(key), key)
			if !existed && e.firstOf(key) == nil && !yield(key) {
				return
			}
		}
	}
}

func (c *content) keys(yield func([]byte) bool) {
	for _, d := range c.Occupied(0, shard.Count-1) {
		if !d.Read(func(it Item) bool { return yield(it.Key()) }) {
			return
		}
	}
}

// Act is something that a command does to a key, and that its values before and after do not tell.
type Act uint16

// The acts.
const (
	Deleted Act = 1 << iota // by DEL or UNLINK
	PushedLeft
	PushedRight
	Popped    // a client has taken its last element, as a worker does
	Added     // a client has added members, which it may have had already
	Discarded // a trim, a rename or a new collection has taken its elements
	Taken     // a client has popped, moved or acknowledged elements, or has read them for a consumer group
	Named     // LREM or ZREM has removed elements
	Asked     // a write other than a pop has named it, and may have found nothing to change
	Missed    // DEL or UNLINK has not found it
)

// Flushed reports whether the command has flushed the keys that a database had before it.
func (n *Net) Flushed(number uint8) bool {
	for _, other := range n.numbers {
		if n.space.DBs[other].content == n.start[number] {
			return false
		}
	}
	return true
}
