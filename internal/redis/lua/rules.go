package lua

import "math"

// Rules are the prices and limits of a run. They belong to the log format.
type Rules struct {
	node         int // price of 4 nodes of the syntax tree
	block        int // least price of a block
	step         int // price of a step of a library or a table
	tick         int // price of a pattern's look at one character
	growth       int // price of 4 new bytes of Go's stack
	digit        int // price of a byte of a string that converts to a number
	maxCold      int // additional steps for a node of the largest tables
	call         int // steps of a call of a Go function, besides its arguments
	raise        int // steps of an error
	join         int // steps of an element of table.concat, besides its buffer
	token        int // price of compiling a token
	table        int // price of an empty table
	cached       int // the first bytes of a copy, which cost half
	shortNumeral int // digits that the steps of a numeral include
	numeral      int // steps of a conversion to a number, besides its digits
	digest       int // steps of a hash of 64 bytes
	subnormal    int // additional price of a product with a subnormal number
	errorReply   int // steps of an error in a reply, besides its text
	target       int // additional price of each variable in an assignment to several
	matcher      int // price of the state of a match, besides two steps
	argument     int // price of an argument of a command, besides its text
	concatRebate int // for 16 cached bytes that the operator .. copies
	// A table is one step colder for each 1<<coldShift nodes. A step passes 1<<runShift neighbours in an array.
	coldShift, runShift uint8
	// Copying 1<<flatShift bytes of text costs 1. Comparing 1<<compareShift bytes costs a step.
	flatShift, compareShift uint8

	uncachedCompare int // additional price of comparing 64 bytes beyond shortCompare

	maxSource  int // bytes
	maxNumeral int // bytes of a string that converts to a number
	maxNative  int // bytes of Go's stack for one thread
	maxStack   int // values on the stack of one thread

	// Garbage returns to the budget. The prices then need not bound the memory.
	collects bool
}

// First returns the rules of feature level 0.1. Their prices also bound the memory, because
// each allocated byte costs at least 1.
func First() Rules {
	return Rules{
		node: 64, step: 16, tick: 10, growth: 24, digit: 17, maxCold: 3, compareShift: 6,
		call: 2, raise: 64, token: 448, table: 144, digest: 8, numeral: 8, coldShift: 13,
		matcher: matcherBytes, argument: valueBytes,
		maxSource: 1 << 20, maxNumeral: math.MaxInt, maxNative: 4 << 20, maxStack: 1 << 18,
	}
}

// Second returns the rules of feature level 0.2. Their prices measure time alone.
func Second() Rules {
	return Rules{
		node: 12, step: 8, tick: 4, growth: 6, digit: 3, maxCold: 7, flatShift: 1, compareShift: 8,
		call: 2, raise: 64, token: 448, table: 120, digest: 8, numeral: 8, coldShift: 13,
		matcher: matcherBytes, argument: valueBytes,
		maxSource: math.MaxInt, maxNumeral: 1 << 20, maxNative: 32 << 20, maxStack: 1 << 19,
		collects: true,
	}
}

// Third returns the rules of feature level 0.3. Simple steps and new tables are cheaper than under [Second], and
// large tables dearer.
func Third() Rules {
	r := Second()
	r.node = 8
	r.digit = 2
	r.call = 0
	r.numeral = 2
	r.runShift = 1
	r.raise = 8
	r.join = 3
	r.token = 320
	r.cached = 128 << 10
	r.step = 7
	r.tick = 3
	r.shortNumeral = 15
	r.compareShift = 9
	r.coldShift = 12
	r.maxCold = 15
	r.table = 56
	return r
}

// Fourth returns the rules of feature level 0.4. They raise the prices that [Third] has set far below the time: of
// nearly empty blocks, of subnormal numbers, of long comparisons, of errors in a reply, and
// of SHA-1 on a CPU without instructions for it.
func Fourth() Rules {
	r := Third()
	r.block = 8
	r.subnormal = 48
	r.uncachedCompare = 6
	r.digest = 18
	r.errorReply = 48
	return r
}

// Fifth returns the rules of feature level 0.5. They raise the price of assignments to several variables, which took
// twice the time for which they paid. They lower the prices of the work that took half of that time or less.
func Fifth() Rules {
	r := Fourth()
	r.target = 2
	r.block = 6
	r.token = 192
	r.matcher = 48
	r.argument = 8
	r.cached = 256 << 10
	r.concatRebate = 1
	return r
}

// Weighing returns the rules of [First] with the limit on sources of r. Under them the work to
// load a program is the same at every level, and exceeds the program's memory.
func (r Rules) Weighing() Rules {
	w := First()
	w.maxSource = r.maxSource
	return w
}

// MaxSource returns the largest size of a source in bytes.
func (r Rules) MaxSource() int { return r.maxSource }

// Sizes of allocations, in bytes.
const (
	valueBytes    = 24
	nodeBytes     = 56
	tableBytes    = 96
	functionBytes = 96
	cellBytes     = 32
	stringBytes   = 32 // without the text
	threadBytes   = 16 << 10
	callBytes     = 256
	matcherBytes  = 128
	tokenBytes    = 64 // in the syntax tree and in the compiled form
)
