package rdb

import (
	"fmt"
	"slices"

	"diskv/internal/data/stream"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
)

// recordBytes is the memory for a group, a consumer or a pending entry.
const recordBytes = 192

func (r *reader) id() stream.ID { return stream.ID{Millis: r.number(), Seq: r.number()} }

func (r *reader) rawID() stream.ID { return stream.ID{Millis: r.big(8), Seq: r.big(8)} }

func (r *reader) date() int64 { return max(r.signed(8), 0) }

func (r *reader) stream(encoding Kind) *stream.Content {
	s := &stream.Content{}
	var elements [][]byte
	var x stream.Extent
	for range r.repeat(r.number(), workRecord) {
		base := r.nested()
		r.require(len(base.rest) == idSize)
		elements = r.listpack(elements[:0])
		node := nodeReader{r.decoding, elements}
		s.Entries = node.entries(s.Entries, base.rawID(), &x)
	}
	// Early releases of Redis 5 miscounted deletions, and later ones load and save that length.
	length := int64(r.number())
	if length != x.Length && r.require(r.level >= release.LaterEncodings && (encoding == streamRedis5 || r.level >= release.IdempotentProducers)) {
		r.lose(fmt.Sprintf("its stored length %d is wrong, and becomes %d", length, x.Length))
	}
	x.Last, x.Added = r.id(), x.Length
	if encoding != streamRedis5 {
		r.id() // of the first entry
		x.MaxDeleted, x.Added = r.id(), int64(r.number())
	}
	if length != x.Length {
		x.Added = max(x.Added, x.Length)
	}
	s.Head = x.Head
	for range r.repeat(r.number(), 2*workRecord) {
		r.hold(recordBytes)
		g := stream.GroupContent{Group: stream.Group{Name: r.string(), Last: r.id(), Read: stream.Unknown}}
		if encoding != streamRedis5 {
			g.Read = int64(r.number())
		} else {
			x.Advance(&g.Group, g.Last) // estimates the counter
		}
		r.deliveries(&g, encoding)
		s.Groups = push(s.Groups, g)
	}
	if encoding >= streamRedis86 && r.level < release.IdempotentProducers {
		r.skipProducers()
	} else if encoding >= streamRedis86 {
		r.producers(s)
	}
	return s
}

// deliveries reads the pending entries and the consumers of a group. Exactly one consumer
// must own each entry.
func (r *reader) deliveries(g *stream.GroupContent, encoding Kind) {
	unowned := map[stream.ID]int{}
	for i := range r.repeat(r.number(), 2*workRecord) {
		r.hold(recordBytes)
		g.Pending = push(g.Pending, stream.Pending{ID: r.rawID(), Delivered: r.date(), Deliveries: int64(r.number())})
		unowned[g.Pending[i].ID] = i
	}
	r.require(len(unowned) == len(g.Pending))
	for range r.repeat(r.number(), workRecord) {
		r.hold(recordBytes)
		consumer := stream.Consumer{Name: r.string(), Seen: r.date()}
		if encoding >= streamRedis72 {
			if active := r.signed(8); r.level >= release.LaterEncodings {
				consumer.Active = max(active, stream.NeverActive)
			}
		}
		g.Consumers = push(g.Consumers, consumer)
		r.assign(g, unowned, consumer.Name)
	}
	if encoding == streamRedis88 {
		r.released(g, unowned)
	}
	r.require(len(unowned) == 0)
}

// assign reads the IDs of the pending entries of a consumer.
func (r *reader) assign(g *stream.GroupContent, unowned map[stream.ID]int, consumer []byte) {
	for range r.repeat(r.number(), workElement+len(consumer)) {
		id := r.rawID()
		if i, found := unowned[id]; r.require(found) {
			g.Pending[i].Consumer = consumer
			delete(unowned, id)
		}
	}
}

// released reads the pending entries that XNACK has taken from their consumers. They go to the
// consumer with the empty name, as which Redis shows them, so a claim still finds them.
func (r *reader) released(g *stream.GroupContent, unowned map[stream.ID]int) {
	some := len(unowned) > 0
	r.assign(g, unowned, []byte{})
	if !some {
		return
	}
	r.lose("entries that XNACK has released now belong to a consumer with an empty name")
	if !slices.ContainsFunc(g.Consumers, func(c stream.Consumer) bool { return len(c.Name) == 0 }) {
		g.Consumers = push(g.Consumers, stream.Consumer{Name: []byte{}, Active: stream.NeverActive})
	}
}

// nodeReader reads the elements of a node's listpack.
type nodeReader struct {
	*decoding
	rest [][]byte
}

// take returns n times width elements.
func (r *nodeReader) take(n, width int64) (elements [][]byte) {
	if r.require(n >= 0 && n <= int64(len(r.rest))/width) {
		elements, r.rest = r.rest[:n*width], r.rest[n*width:]
	}
	return elements
}

func (r *nodeReader) integer() int64 {
	text := r.take(1, 1)
	if text == nil {
		return 0
	}
	n, ok := resp.ParseInt(text[0])
	r.require(ok)
	return n
}

// entries appends the live entries of the node, and counts them in x.
func (r *nodeReader) entries(dst []stream.Entry, base stream.ID, x *stream.Extent) []stream.Entry {
	live, deleted, fields := r.integer(), r.integer(), r.take(r.integer(), 1)
	r.require(r.integer() == 0)
	var pairs [][]byte
	for len(r.rest) > 0 && r.spend(workRecord) {
		before := len(r.rest)
		flags := r.integer()
		id := stream.ID{Millis: base.Millis + uint64(r.integer()), Seq: base.Seq + uint64(r.integer())}
		if flags&flagHeadFields == 0 {
			pairs = append(pairs[:0], r.take(r.integer(), 2)...)
		} else {
			pairs = slices.Grow(pairs[:0], 2*len(fields))
			for i, value := range r.take(int64(len(fields)), 1) {
				pairs = append(pairs, fields[i], value)
			}
		}
		for _, s := range pairs {
			r.spend(workElement/4 + len(s)) // each entry gets a copy of the head's fields
		}
		if used := int64(before - len(r.rest)); !r.require(r.integer() == used && len(pairs) > 0) {
			break
		}
		if flags&flagDeleted != 0 {
			deleted--
			continue
		}
		if x.Length == 0 {
			x.First = id
		}
		x.Length++
		live--
		dst = r.addEntry(dst, stream.Entry{ID: id, Fields: stream.NewFields(pairs)})
	}
	r.require(live == 0 && deleted == 0)
	return dst
}
