package family

import (
	"fmt"

	"diskv/internal/hll"
	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

var hyperLogLogCommands = []*command.Spec{
	command.New("pfadd", -2, Write|DenyOOM|Fast, 1, 1, 1, "RW insert", short, "hyperloglog", "2.8.9", "O(1) for each element.", "Add elements to a HyperLogLog", nil, pfAdd, asGiven),
	command.New("pfcount", -2, ReadOnly, 1, -1, 1, "RW access", short, "hyperloglog", "2.8.9", "O(1) for each key.", "Estimate the number of distinct elements", nil, pfCount),
	command.New("pfdebug", 3, Write|DenyOOM|Admin, 2, 2, 1, "RW access", oneValue, "hyperloglog", "2.8.9", "O(1)", "Show or change the encoding of a HyperLogLog", nil, pfDebug),
	command.New("pfmerge", -2, Write|DenyOOM, 1, -1, 1, "RW access insert, RO access", short, "hyperloglog", "2.8.9", "O(1) for each key.", "Add the elements of HyperLogLogs to the first one", nil, pfMerge),
}

const (
	errNoSketch      = "WRONGTYPE Key is not a valid HyperLogLog string value."
	errCorruptSketch = "INVALIDOBJ Corrupted HLL object detected"
)

// sketch is the HyperLogLog of a key. An absent key has an empty one.
type sketch struct {
	hll.Sketch
	key    []byte
	expiry int64
	exists bool
}

// openSketch returns false if the command has failed.
func openSketch(c *command.Call, key []byte) (sketch, bool) {
	it, found := c.GetString(key)
	if !found {
		return sketch{Sketch: hll.New(), key: key}, c.Going()
	}
	size := min(it.ValueLen(), hll.MaxSize+1) // enough to see that it is too long
	if it.Paged() && !c.Spend(size) {
		return sketch{}, false
	}
	s, ok := hll.Parse(it.Slice(0, size))
	if !ok {
		c.Fail(errNoSketch)
	}
	return sketch{s, key, it.Expiry(), true}, ok
}

// sketchWork returns the work to decode or to encode a sketch.
func sketchWork(s hll.Sketch) int {
	if s.Dense() {
		return work.Registers
	}
	return work.Zeros + work.Run*len(s)
}

// intact fails the call unless a sketch could be decoded.
func intact(c *command.Call, decoded bool) bool {
	if !decoded {
		c.Fail(errCorruptSketch)
	}
	return decoded
}

func mergeSketch(c *command.Call, into *hll.Registers, s sketch) bool {
	return c.Spend(sketchWork(s.Sketch)) && intact(c, into.Merge(s.Sketch))
}

func replaceSketch(c *command.Call, old sketch, next hll.Sketch) bool {
	if !c.Spend(sketchWork(next)) || !c.Fits(len(next)) {
		return false
	}
	c.Store(old.key, next, old.expiry)
	return true
}

func sparseLimit(c *command.Call) int { return int(min(c.Settings.HllSparseBytes, hll.MaxSize)) }

// pfAdd implements PFADD key [element ...].
func pfAdd(c *command.Call) {
	if c.Checking() {
		return
	}
	s, ok := openSketch(c, c.Args[1])
	if !ok || !s.Dense() && !c.Spend(sketchWork(s.Sketch)) {
		return
	}
	for _, element := range c.Args[2:] {
		if !c.Spend(work.Step + len(element)) {
			return
		}
	}
	next, ok := s.Add(func(yield func([]byte) bool) {
		for _, element := range c.Args[2:] {
			c.Budget.Pass(work.Step + len(element))
			if !yield(element) {
				return
			}
		}
	}, sparseLimit(c))
	if next == nil && !s.exists {
		next = s.Sketch
	}
	switch {
	case !intact(c, ok):
	case next == nil:
		c.Yes(false)
	case replaceSketch(c, s, next):
		c.Notify(command.StringEvents, "pfadd", s.key)
		c.Yes(true)
	}
}

// pfCount implements PFCOUNT key ... It is a read, so it never caches its result.
func pfCount(c *command.Call) {
	if c.Checking() {
		return
	}
	var union hll.Registers
	for _, key := range c.Args[1:] {
		s, ok := openSketch(c, key)
		if !ok {
			return
		}
		if count, valid := s.Cached(); valid && len(c.Args) == 2 {
			c.Out = resp.AppendInt(c.Out, count)
			return
		}
		if !mergeSketch(c, &union, s) {
			return
		}
	}
	if c.Spend(work.Registers) {
		c.Out = resp.AppendInt(c.Out, union.Count())
	}
}

// pfMerge implements PFMERGE destination [source ...].
func pfMerge(c *command.Call) {
	if c.Checking() {
		return
	}
	var union hll.Registers
	var destination sketch
	sparseLimit := sparseLimit(c)
	for i, key := range c.Args[1:] {
		s, ok := openSketch(c, key)
		if !ok || !mergeSketch(c, &union, s) {
			return
		}
		if i == 0 {
			destination = s
		}
		if s.Dense() {
			sparseLimit = 0
		}
	}
	if replaceSketch(c, destination, union.Encode(destination.Sketch, sparseLimit)) {
		c.Notify(command.StringEvents, "pfadd", destination.key)
		c.OK()
	}
}

// pfDebug implements PFDEBUG ENCODING | DECODE | TODENSE | GETREG key, and PFDEBUG SIMD ON | OFF.
func pfDebug(c *command.Call) {
	if c.Checking() {
		return
	}
	if command.Is(c.Args[1], "SIMD") && c.Has(release.Second) {
		if command.Is(c.Args[2], "ON") || command.Is(c.Args[2], "OFF") {
			c.Out = resp.AppendSimple(c.Out, "disabled") // as in a Valkey that was built without it
		} else {
			c.Fail("ERR Argument must be ON or OFF")
		}
		return
	}
	s, ok := openSketch(c, c.Args[2])
	var registers hll.Registers
	toDense := func() bool {
		return mergeSketch(c, &registers, s) && (s.Dense() || replaceSketch(c, s, registers.Encode(s.Sketch, 0)))
	}
	switch word := c.Args[1]; {
	case !ok || !c.Spend(work.Describe):
	case !s.exists:
		c.Fail("ERR The specified key does not exist")
	case command.Is(word, "ENCODING") && s.Dense():
		c.Out = resp.AppendSimple(c.Out, "dense")
	case command.Is(word, "ENCODING"):
		c.Out = resp.AppendSimple(c.Out, "sparse")
	case command.Is(word, "DECODE") && s.Dense():
		c.Fail("ERR HLL encoding is not sparse")
	case command.Is(word, "DECODE"):
		if text, ok := s.Describe(); intact(c, ok) {
			c.Out = resp.AppendBulk(c.Out, text)
		}
	case command.Is(word, "TODENSE"):
		if converts := !s.Dense(); toDense() {
			c.Yes(converts)
		}
	case command.Is(word, "GETREG"):
		if toDense() {
			c.Array(len(registers))
			for _, rank := range registers[:] {
				c.Number(int(rank))
			}
		}
	default:
		c.Fail(fmt.Sprintf("ERR Unknown PFDEBUG subcommand '%.128s'", word))
	}
}
