package kv

import (
	"math"
	"slices"

	"diskv/internal/stream"
)

// The functions of this file parse arguments. After a fault they fail the call and return false.

const errStreamID = "ERR Invalid stream ID specified as stream command argument"

// workID is the work to parse an ID.
const workID = 256

func (c *call) streamID(text []byte, defaultSeq uint64) (stream.ID, bool) {
	id, ok := stream.ParseID(text, defaultSeq)
	if !ok {
		c.fail(errStreamID)
	}
	return id, ok
}

// streamIDs returns the distinct IDs in ascending order.
func (c *call) streamIDs(texts [][]byte) (ids []stream.ID, ok bool) {
	if !c.spend(2 * workID * len(texts)) {
		return nil, false
	}
	ids = make([]stream.ID, len(texts))
	for i, text := range texts {
		if ids[i], ok = c.streamID(text, 0); !ok {
			return nil, false
		}
	}
	slices.SortFunc(ids, stream.ID.Compare)
	return slices.Compact(ids), true
}

// idOrExtreme also accepts - and +.
func (c *call) idOrExtreme(text []byte, defaultSeq uint64) (stream.ID, bool) {
	switch string(text) {
	case "-":
		return stream.ID{}, true
	case "+":
		return stream.MaxID, true
	}
	return c.streamID(text, defaultSeq)
}

// idBound returns an inclusive bound. After a parenthesis, the ID takes a step inward.
func (c *call) idBound(text []byte, side string, defaultSeq uint64, inward func(stream.ID) (stream.ID, bool)) (stream.ID, bool) {
	if len(text) == 0 || text[0] != '(' {
		return c.idOrExtreme(text, defaultSeq)
	}
	id, ok := c.streamID(text[1:], defaultSeq)
	if !ok {
		return id, false
	}
	if id, ok = inward(id); !ok {
		c.fail("ERR invalid " + side + " ID for the interval")
	}
	return id, ok
}

func (c *call) startID(text []byte) (stream.ID, bool) {
	return c.idBound(text, "start", 0, stream.ID.Next)
}

func (c *call) idInterval(low, high []byte) (start, end stream.ID, ok bool) {
	if start, ok = c.startID(low); ok {
		end, ok = c.idBound(high, "end", math.MaxUint64, stream.ID.Previous)
	}
	return start, end, ok
}

// integerFrom is integer with a lower limit, which has its own error.
func (c *call) integerFrom(i int, least int64, refusal string) (int64, bool) {
	if _, ok := c.integer(i); !ok {
		return 0, false
	}
	return c.atLeast(i, least, refusal)
}

// valued reports whether argument i is an option, and a value follows. Options may repeat,
// so it spends the work to parse the value.
func (c *call) valued(i int, option string) bool {
	return i+1 < len(c.args) && is(c.args[i], option) && (c.checking() || c.spend(workID))
}
