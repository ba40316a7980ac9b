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

// Fifth returns the rules from feature level 0.5 on. Their prices measure time alone.
func Fifth() Rules {
	return Rules{
		node: 8, block: 6, step: 7, tick: 3, growth: 6, digit: 2, maxCold: 15, raise: 8, join: 3, token: 192, table: 56,
		cached: 256 << 10, shortNumeral: 15, numeral: 2, digest: 18, subnormal: 48, errorReply: 48,
		target: 2, matcher: 48, argument: 8, concatRebate: 1,
		coldShift: 12, runShift: 1, flatShift: 1, compareShift: 9, uncachedCompare: 6,
		maxSource: math.MaxInt, maxNumeral: 1 << 20, maxNative: 32 << 20, maxStack: 1 << 19,
		collects: true,
	}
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
