package kv

import (
	"fmt"

	"diskv/internal/hll"
	"diskv/internal/resp"
)

var hyperLogLogCommands = []*Spec{
	{"pfadd", -2, Write | DenyOOM | Fast, 1, 1, 1, "RW insert", short, "hyperloglog", "2.8.9", "O(1) for each element.", "Add elements to a HyperLogLog", nil, pfAdd},
	{"pfcount", -2, ReadOnly, 1, -1, 1, "RW access", short, "hyperloglog", "2.8.9", "O(1) for each key.", "Estimate the number of distinct elements", nil, pfCount},
	{"pfdebug", 3, Write | DenyOOM | Admin, 2, 2, 1, "RW access", oneValue, "hyperloglog", "2.8.9", "O(1)", "Show or change the encoding of a HyperLogLog", nil, pfDebug},
	{"pfmerge", -2, Write | DenyOOM, 1, -1, 1, "RW access insert, RO access", short, "hyperloglog", "2.8.9", "O(1) for each key.", "Add the elements of HyperLogLogs to the first one", nil, pfMerge},
}

const (
	errNoSketch      = "WRONGTYPE Key is not a valid HyperLogLog string value."
	errCorruptSketch = "INVALIDOBJ Corrupted HLL object detected"

	workRegisters = 24 << 10 // to pass all registers of a HyperLogLog
	workZeros     = 4 << 10  // the same if they are empty
	workRun       = 8        // to decode or to encode a byte of a sparse HyperLogLog
	workDescribe  = 1 << 20  // to format all registers
)

// sketch is the HyperLogLog of a key. An absent key has an empty one.
type sketch struct {
	hll.Sketch
	key    []byte
	expiry int64
	exists bool
}

// sketch returns false if the command has failed.
func (c *call) sketch(key []byte) (sketch, bool) {
	it, found := c.getString(key)
	if !found {
		return sketch{Sketch: hll.New(), key: key}, c.going()
	}
	size := min(it.valueLen(), hll.MaxSize+1) // enough to see that it is too long
	if it.paged() && !c.spend(size) {
		return sketch{}, false
	}
	s, ok := hll.Parse(it.slice(0, size))
	if !ok {
		c.fail(errNoSketch)
	}
	return sketch{s, key, it.expiry(), true}, ok
}

// sketchWork returns the work to decode or to encode a sketch.
func sketchWork(s hll.Sketch) int {
	if s.Dense() {
		return workRegisters
	}
	return workZeros + workRun*len(s)
}

// intact fails the call unless a sketch could be decoded.
func (c *call) intact(decoded bool) bool {
	if !decoded {
		c.fail(errCorruptSketch)
	}
	return decoded
}

func (c *call) mergeSketch(into *hll.Registers, s sketch) bool {
	return c.spend(sketchWork(s.Sketch)) && c.intact(into.Merge(s.Sketch))
}

func (c *call) replaceSketch(old sketch, next hll.Sketch) bool {
	if !c.spend(sketchWork(next)) || !c.fits(len(next)) {
		return false
	}
	c.store(old.key, next, old.expiry)
	return true
}

func (c *call) sparseLimit() int { return int(min(c.s.hllSparseBytes, hll.MaxSize)) }

// pfAdd implements PFADD key [element ...].
func pfAdd(c *call) {
	if c.checking() {
		return
	}
	s, ok := c.sketch(c.args[1])
	if !ok || !s.Dense() && !c.spend(sketchWork(s.Sketch)) {
		return
	}
	for _, element := range c.args[2:] {
		if !c.spend(workStep + len(element)) {
			return
		}
	}
	next, ok := s.Add(c.args[2:], c.sparseLimit())
	if next == nil && !s.exists {
		next = s.Sketch
	}
	switch {
	case !c.intact(ok):
	case next == nil:
		c.yes(false)
	case c.replaceSketch(s, next):
		c.notify(stringEvents, "pfadd", s.key)
		c.yes(true)
	}
}

// pfCount implements PFCOUNT key ... It is a read, so it never caches its result.
func pfCount(c *call) {
	if c.checking() {
		return
	}
	var union hll.Registers
	for _, key := range c.args[1:] {
		s, ok := c.sketch(key)
		if !ok {
			return
		}
		if count, valid := s.Cached(); valid && len(c.args) == 2 {
			c.out = resp.AppendInt(c.out, count)
			return
		}
		if !c.mergeSketch(&union, s) {
			return
		}
	}
	if c.spend(workRegisters) {
		c.out = resp.AppendInt(c.out, union.Count())
	}
}

// pfMerge implements PFMERGE destination [source ...].
func pfMerge(c *call) {
	if c.checking() {
		return
	}
	var union hll.Registers
	var destination sketch
	sparseLimit := c.sparseLimit()
	for i, key := range c.args[1:] {
		s, ok := c.sketch(key)
		if !ok || !c.mergeSketch(&union, s) {
			return
		}
		if i == 0 {
			destination = s
		}
		if s.Dense() {
			sparseLimit = 0
		}
	}
	if c.replaceSketch(destination, union.Encode(destination.Sketch, sparseLimit)) {
		c.notify(stringEvents, "pfadd", destination.key)
		c.ok()
	}
}

// pfDebug implements PFDEBUG ENCODING | DECODE | TODENSE | GETREG key.
func pfDebug(c *call) {
	if c.checking() {
		return
	}
	s, ok := c.sketch(c.args[2])
	var registers hll.Registers
	toDense := func() bool {
		return c.mergeSketch(&registers, s) && (s.Dense() || c.replaceSketch(s, registers.Encode(s.Sketch, 0)))
	}
	switch word := c.args[1]; {
	case !ok || !c.spend(workDescribe):
	case !s.exists:
		c.fail("ERR The specified key does not exist")
	case is(word, "ENCODING") && s.Dense():
		c.out = resp.AppendSimple(c.out, "dense")
	case is(word, "ENCODING"):
		c.out = resp.AppendSimple(c.out, "sparse")
	case is(word, "DECODE") && s.Dense():
		c.fail("ERR HLL encoding is not sparse")
	case is(word, "DECODE"):
		if text, ok := s.Describe(); c.intact(ok) {
			c.out = resp.AppendBulk(c.out, text)
		}
	case is(word, "TODENSE"):
		if converts := !s.Dense(); toDense() {
			c.yes(converts)
		}
	case is(word, "GETREG"):
		if toDense() {
			c.array(len(registers))
			for _, rank := range registers[:] {
				c.number(int(rank))
			}
		}
	default:
		c.fail(fmt.Sprintf("ERR Unknown PFDEBUG subcommand '%.128s'", word))
	}
}
