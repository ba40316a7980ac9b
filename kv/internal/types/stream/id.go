package stream

import (
	"math"
	"slices"

	"diskv/internal/data/stream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// The functions of this file parse arguments. After a fault they fail the call and return false.

const errStreamID = "ERR Invalid stream ID specified as stream command argument"

func streamID(c *command.Call, text []byte, defaultSeq uint64) (stream.ID, bool) {
	id, ok := stream.ParseID(text, defaultSeq)
	if !ok {
		c.Fail(errStreamID)
	}
	return id, ok
}

// listedIDs returns the IDs in their given order.
func listedIDs(c *command.Call, texts [][]byte) (ids []stream.ID, ok bool) {
	const idBytes = 16
	if !c.Spend(2*work.ID*len(texts)) || !c.Budget.Hold(idBytes*len(texts)) {
		return nil, false
	}
	ids = make([]stream.ID, len(texts))
	for i, text := range texts {
		ids[i], ok = streamID(c, text, 0)
		if !ok {
			return nil, false
		}
		c.Budget.Pass(work.ID)
	}
	return ids, true
}

// streamIDs returns the distinct IDs in ascending order.
func streamIDs(c *command.Call, texts [][]byte) (ids []stream.ID, ok bool) {
	ids, ok = listedIDs(c, texts)
	slices.SortFunc(ids, func(a, b stream.ID) int {
		c.Budget.Pass(work.Step)
		return a.Compare(b)
	})
	return slices.Compact(ids), ok
}

// idOrExtreme also accepts - and +.
func idOrExtreme(c *command.Call, text []byte, defaultSeq uint64) (stream.ID, bool) {
	switch string(text) {
	case "-":
		return stream.ID{}, true
	case "+":
		return stream.MaxID, true
	}
	return streamID(c, text, defaultSeq)
}

// idBound returns an inclusive bound. After a parenthesis, the ID takes a step inward.
func idBound(c *command.Call, text []byte, side string, defaultSeq uint64, inward func(stream.ID) (stream.ID, bool)) (stream.ID, bool) {
	if len(text) == 0 || text[0] != '(' {
		return idOrExtreme(c, text, defaultSeq)
	}
	id, ok := streamID(c, text[1:], defaultSeq)
	if !ok {
		return id, false
	}
	id, ok = inward(id)
	if !ok {
		c.Fail("ERR invalid " + side + " ID for the interval")
	}
	return id, ok
}

func startID(c *command.Call, text []byte) (stream.ID, bool) {
	return idBound(c, text, "start", 0, stream.ID.Next)
}

func idInterval(c *command.Call, low, high []byte) (start, end stream.ID, ok bool) {
	start, ok = startID(c, low)
	if ok {
		end, ok = idBound(c, high, "end", math.MaxUint64, stream.ID.Previous)
	}
	return start, end, ok
}

// optionID reads the value of an option.
func optionID(c *command.Call, p *value.Options) stream.ID {
	id, ok := streamID(c, p.Bytes(), 0)
	p.Check(ok)
	return id
}
