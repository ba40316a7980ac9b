package str

import (
	"fmt"

	"diskv/internal/data/hll"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

var hyperLogLogCommands = command.Group("hyperloglog", []command.Entry{
	{Name: "pfadd", Arity: -2, Flags: command.Write | command.DenyOOM | command.Fast | command.ArityOnly, Keys: command.OneKey("RW insert"), Run: pfAdd, Echo: command.AsGiven, Idle: command.InAnyForm,
		Syntax: "@key [element...]", Since: "2.8.9", Complexity: "O(1) for each element.", Summary: "Add elements to a HyperLogLog"},
	{Name: "pfcount", Arity: -2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RW access"}, Run: pfCount,
		Syntax: "@key...", Since: "2.8.9", Complexity: "O(1) for each key.", Summary: "Estimate the number of distinct elements"},
	{Name: "pfdebug", Arity: 3, Flags: command.Write | command.DenyOOM | command.Admin | command.ArityOnly, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RW access"},
		Run: pfDebug, Reply: command.OneValue,
		Syntax: "subcommand @key", Since: "2.8.9", Complexity: "O(1)", Summary: "Show or change the encoding of a HyperLogLog"},
	{Name: "pfmerge", Arity: -2, Flags: command.Write | command.DenyOOM | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RW access insert, RO access"},
		Run:    pfMerge,
		Syntax: "@destkey [@sourcekey...]", Since: "2.8.9", Complexity: "O(1) for each key.", Summary: "Add the elements of HyperLogLogs to the first one"},
})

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
	item   keyspace.Item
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
	return sketch{s, key, it.Expiry(), true, it}, ok
}

// sketchWork returns the work to decode or to encode a sketch.
func sketchWork(c *command.Call, s hll.Sketch) int {
	if s.Dense() {
		return c.Prices().Registers
	}
	return c.Prices().Zeros + work.Run*len(s)
}

// intact fails the call unless a sketch could be decoded. Every command thus reports a corrupt sparse
// string, which the PFADD of Redis may overlook.
func intact(c *command.Call, decoded bool) bool {
	if !decoded {
		c.Fail(errCorruptSketch)
	}
	return decoded
}

func mergeSketch(c *command.Call, into *hll.Registers, s sketch) bool {
	if !c.Spend(sketchWork(c, s.Sketch)) {
		return false
	}
	return intact(c, into.Merge(s.Sketch))
}

func replaceSketch(c *command.Call, old sketch, next hll.Sketch) bool {
	if !c.Spend(sketchWork(c, next)) || !c.Fits(len(next)) {
		return false
	}
	c.Store(old.key, next, old.expiry)
	return true
}

func sparseLimit(c *command.Call) int { return int(min(c.Settings.HllSparseBytes, hll.MaxSize)) }

// pfAdd implements PFADD key [element ...].
func pfAdd(c *command.Call) {
	s, ok := openSketch(c, c.Args[1])
	if !ok {
		return
	}
	for _, element := range c.Args[2:] {
		if !c.Spend(work.Step + len(element)) {
			return
		}
	}
	if len(c.Args)-2 <= fewElements && c.Has(release.CheapLoops) {
		if addEach(c, s) {
			return
		}
	}
	if !s.Dense() && !c.Spend(sketchWork(c, s.Sketch)) {
		return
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
	default:
		if replaceSketch(c, s, next) {
			c.Notify(command.StringEvents, "pfadd", s.key)
			c.Yes(true)
		}
	}
}

// fewElements is the most elements that PFADD adds one by one. It belongs to the log format.
const fewElements = 24

// addEach is PFADD without a pass over all registers. It returns false, and has changed nothing, if that
// pass is needed.
func addEach(c *command.Call, s sketch) (done bool) {
	changed := !s.exists
	if s.Dense() {
		changed = patchDense(c, s)
	} else {
		for _, element := range c.Args[2:] {
			if !c.Spend(c.Prices().Again + len(s.Sketch)) {
				return true
			}
			next, ok := s.AddSparse(element, sparseLimit(c))
			if !ok {
				return false
			}
			if next != nil {
				s.Sketch, changed = next, true
			}
		}
		if changed && c.Fits(len(s.Sketch)) {
			c.Store(s.key, s.Sketch, s.expiry)
		} else if changed {
			return true
		}
	}
	if changed {
		c.Notify(command.StringEvents, "pfadd", s.key)
	}
	c.Yes(changed)
	return true
}

// patchDense overwrites the registers that the elements raise, and reports whether there are any.
func patchDense(c *command.Call, s sketch) (changed bool) {
	it := s.item
	for _, element := range c.Args[2:] {
		if at, quad, raised := hll.Sketch(it.Flat()).PatchDense(element); raised {
			it, changed = c.Overwrite(s.key, it, at, quad[:]), true
		}
	}
	if _, cached := s.Cached(); cached && changed {
		at, mark := s.PatchStale()
		c.Overwrite(s.key, it, at, []byte{mark})
	}
	return changed
}

// pfCount implements PFCOUNT key ... It is a read, so it never stores its result.
func pfCount(c *command.Call) {
	if len(c.Args) == 2 {
		if s, ok := openSketch(c, c.Args[1]); ok {
			countOne(c, s)
		}
		return
	}
	var union hll.Registers
	for _, key := range c.Args[1:] {
		s, ok := openSketch(c, key)
		if !ok {
			return
		}
		if !mergeSketch(c, &union, s) {
			return
		}
	}
	if c.Spend(countWork(c)) {
		c.Out = resp.AppendInt(c.Out, union.Count())
	}
}

// countOne is PFCOUNT of one key. A script counts an unchanged sketch only once.
func countOne(c *command.Call, s sketch) {
	const comparedPerWork = 32
	remembers := c.InScript && c.Has(release.CheapLoops)
	count, known := s.Cached()
	if !known && remembers && c.Spend(len(s.Sketch)/comparedPerWork) {
		count, known = c.Estimates.Get(s.key, s.Sketch)
	}
	if !known {
		count, known = estimate(c, s)
		if !known {
			return
		}
		if remembers {
			c.Estimates.Put(s.key, s.Sketch, count)
		}
	}
	c.Out = resp.AppendInt(c.Out, count)
}

// estimate counts a sketch. The price is the same if this member remembers the result. It returns false if the command has failed.
func estimate(c *command.Call, s sketch) (count int64, ok bool) {
	count, known := c.Recent.Get(s.key, s.Sketch)
	if known {
		if !c.Spend(sketchWork(c, s.Sketch)) {
			return 0, false
		}
		return count, c.Spend(countWork(c))
	}
	return decodeAndCount(c, s)
}

// decodeAndCount is apart from estimate, because its registers take a large stack frame.
func decodeAndCount(c *command.Call, s sketch) (count int64, ok bool) {
	var registers hll.Registers
	if !mergeSketch(c, &registers, s) {
		return 0, false
	}
	if !c.Spend(countWork(c)) {
		return 0, false
	}
	count = registers.Count()
	c.Recent.Put(s.key, s.Sketch, count)
	return count, true
}

// countWork returns the work of an estimate.
func countWork(c *command.Call) int { return max(c.Prices().Registers, 7<<10) }

// pfMerge implements PFMERGE destination [source ...].
func pfMerge(c *command.Call) {
	var union hll.Registers
	var destination sketch
	sparseLimit := sparseLimit(c)
	for i, key := range c.Args[1:] {
		s, ok := openSketch(c, key)
		if !ok {
			return
		}
		if !mergeSketch(c, &union, s) {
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
	if command.Is(c.Args[1], "SIMD") && c.Has(release.ValkeyErrors) {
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
		if !mergeSketch(c, &registers, s) {
			return false
		}
		if s.Dense() {
			return true
		}
		return replaceSketch(c, s, registers.Encode(s.Sketch, 0))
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
