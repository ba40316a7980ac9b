package command

import (
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/keyspace"
)

// Fail appends an error reply.
// It is not inlined, because it has hundreds of callers.
//
//go:noinline
func (c *Call) Fail(text string) { c.Out = resp.AppendError(c.Out, text) }

// replyCopies is the working memory for each byte of a reply, because a growing buffer exists twice
// while it is copied. The number belongs to the log format.
const replyCopies = 2

// Room spends the work for n bytes of reply, and grows Out to hold them. It
// returns false if the budget is overdrawn.
func (c *Call) Room(n int) bool {
	if !c.Spend(c.Prices().Reply(n)) {
		return false
	}
	c.Spill(n)
	reused := c.Sink != nil && cap(c.Out)-len(c.Out) >= n
	if !reused && !c.Budget.Hold(replyCopies*n) {
		return false
	}
	c.Out = c.Budget.Grow(c.Out, n)
	return true
}

// OK appends the status OK.
func (c *Call) OK() { c.Out = append(c.Out, "+OK\r\n"...) }

// Null appends a null.
func (c *Call) Null() {
	c.Spill(0)
	c.Out = resp.AppendNull(c.Out)
}

// Number appends an integer.
func (c *Call) Number(n int) {
	c.Spill(0)
	c.Out = resp.AppendInt(c.Out, int64(n))
}

// Array appends the head of an array.
func (c *Call) Array(n int) { c.Out = resp.AppendArray(c.Out, n) }

// Yes appends 1 for true and 0 for false.
func (c *Call) Yes(answer bool) {
	n := 0
	if answer {
		n = 1
	}
	c.Number(n)
}

// Help returns the subcommand HELP of a container.
func Help(container string, usage ...string) func(*Call) {
	reply := resp.AppendArray(nil, len(usage)+3)
	reply = resp.AppendSimple(reply, container+" <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, line := range append(usage, "HELP", "    Prints this help.") {
		reply = resp.AppendSimple(reply, line)
	}
	return func(c *Call) {
		if !c.Checking() && c.Room(len(reply)) {
			c.Out = append(c.Out, reply...)
		}
	}
}

// Texts appends bulk strings.
func (c *Call) Texts(texts ...string) {
	for _, text := range texts {
		if c.Room(len(text) + 16) {
			c.Out = resp.AppendBulkString(c.Out, text)
		}
	}
}

// Bulk appends the value of an item, or null if there is none.
func (c *Call) Bulk(it keyspace.Item, ok bool) {
	if !ok {
		c.Null()
		return
	}
	c.Substring(it, 0, it.ValueLen())
}

// bulkFrame is room for the length and the line ends of a bulk string.
const bulkFrame = 16

// Substring appends a range of a string.
func (c *Call) Substring(it keyspace.Item, from, to int) {
	switch {
	case !it.Paged():
		c.Bytes(it.Flat()[from:to])
	case c.Sink != nil:
		c.streamPages(it, from, to)
	case c.Room(to - from + bulkFrame):
		c.Out = AppendBulkHead(c.Out, to-from)
		c.Out = append(c.AppendRange(c.Out, it, from, to), "\r\n"...)
	}
}

// Bytes appends a bulk string.
func (c *Call) Bytes(b []byte) {
	switch long := len(b) > PartBytes/2; {
	case long && c.Sink != nil:
		c.streamBytes(b)
	case !c.Room(len(b) + bulkFrame):
	case long:
		c.Out = append(c.Budget.Append(AppendBulkHead(c.Out, len(b)), b), "\r\n"...)
	default:
		c.Out = resp.AppendBulk(c.Out, b)
	}
}

// AppendBulkHead appends the line before the n bytes of a bulk string.
func AppendBulkHead(dst []byte, n int) []byte {
	return append(strconv.AppendInt(append(dst, '$'), int64(n), 10), "\r\n"...)
}

// InsertAt inserts the head of an aggregate before its elements, at an offset of the reply.
func (c *Call) InsertAt(offset int, head []byte) { c.Out = c.Budget.Insert(c.Out, offset, head) }

// replyBound states the size of a command's reply before its execution. A server uses it
// to bound the memory for the replies to a pipeline.
type replyBound uint8

// The bounds.
const (
	Short replyBound = iota // a number or a status
	OneValue
	ValueIfGet    // one value with the option GET, as in SET
	ValuePerKey   // one value for each argument
	ManyWithCount // ManyValues if an argument follows the key, otherwise one
	ManyValues    // only the budget bounds the reply
)

// values returns the largest number of values in the reply.
func (b replyBound) values(args [][]byte) int {
	switch {
	case b == ManyValues, b == ManyWithCount && len(args) > 2:
		return MaxArgs
	case b == ValuePerKey:
		return len(args) - 1
	case b == OneValue, b == ManyWithCount, b == ValueIfGet && slices.ContainsFunc(args[3:], func(arg []byte) bool { return Is(arg, "GET") }):
		return 1
	default:
		return 0
	}
}

// replyShape describes a command whose reply has another shape in RESP2. The store
// replies in RESP3.
type replyShape uint32

// The shapes.
const (
	FlatPairs     = replyShape(resp.FlatPairs)
	NullArrays    = replyShape(resp.NullArrays)
	LastNullArray = replyShape(resp.LastNullArray)
	StreamPairs   = replyShape(resp.NestedPairs | resp.NullArrays)
	Unwrapped     = replyShape(resp.Unwrapped)
	Results       = replyShape(resp.Results)
	InlineFlags   = replyShape(resp.InlineFlags)
	// NullArrayWithCount is NullArrays if the command has an optional argument.
	NullArrayWithCount = replyShape(^resp.Shape(0)) + 1 // above all bits of a resp.Shape
)

// Shape returns the shape of the command's reply in RESP2.
func Shape(s *Spec, args [][]byte) resp.Shape {
	switch {
	case s.shapeOf != nil:
		return s.shapeOf(args)
	case s.shape != NullArrayWithCount:
		return resp.Shape(s.shape)
	case len(args) > -s.Arity:
		return resp.NullArrays
	}
	return 0
}

// FailedAt reports whether the reply at out[start] is an error.
func FailedAt(out []byte, start int) bool { return len(out) > start && out[start] == '-' }

// ErrorText returns the text of an error reply, or nothing for another reply.
func ErrorText(reply []byte) string {
	if !FailedAt(reply, 0) {
		return ""
	}
	return strings.TrimSpace(string(reply[1:]))
}
