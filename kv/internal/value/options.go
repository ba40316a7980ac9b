package value

import (
	"math"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

// ShownName limits the bytes of an argument in an error.
const ShownName = 512

// Options is a cursor over the optional arguments of a call.
//
// Redis takes options in any order, lets a later one replace an earlier one, and reports the first fault.
// A loop by hand must count the values that are left, skip those that it has read, and stop after an error.
// One slip there is a panic on every member, or two replies. Here a command only says what a word means:
//
//	p := value.OptionsFrom(c, 3)
//	for p.More() {
//		switch {
//		case p.Flag("REV"):
//			reverse = true
//		case p.Takes("LIMIT", 1):
//			limit = p.Integer()
//		default:
//			p.Fail(command.ErrSyntax)
//		}
//	}
//	if !p.OK() || c.Checking() {
//		return
//	}
//
// A method that recognizes a word moves past it, so it must be the last condition of its case. After the
// first fault the methods that read a number return 0, and add no further error.
type Options struct {
	c      *command.Call
	next   int
	failed bool
}

// OptionsFrom returns a cursor at argument i.
func OptionsFrom(c *command.Call, i int) Options { return Options{c: c, next: i} }

// More reports whether an argument is left, and nothing has failed.
func (p *Options) More() bool { return !p.failed && p.next < len(p.c.Args) }

// OK reports whether nothing has failed.
func (p *Options) OK() bool { return !p.failed }

// Index returns the position of the next argument.
func (p *Options) Index() int { return p.next }

// Left returns the number of arguments that are left.
func (p *Options) Left() int { return len(p.c.Args) - p.next }

// Peek returns the next argument, which must exist.
func (p *Options) Peek() []byte { return p.c.Args[p.next] }

// Is reports whether the next argument is a word, in any case. The word must be in upper case.
func (p *Options) Is(word string) bool { return p.Left() > 0 && command.Is(p.Peek(), word) }

// Flag recognizes an option without values.
func (p *Options) Flag(word string) bool { return p.Takes(word, 0) }

// Takes recognizes an option if so many values follow it. The caller then reads those.
func (p *Options) Takes(word string, values int) bool {
	return p.TakeIf(p.Left() > values && command.Is(p.Peek(), word))
}

// Paid is Takes for one value, and spends the work to parse that, because an option may repeat.
func (p *Options) Paid(word string) bool {
	return p.TakeIf(p.Left() > 1 && command.Is(p.Peek(), word) && (p.c.Checking() || p.c.Spend(work.ID)))
}

// TakeIf moves past the next argument if the caller has recognized it.
func (p *Options) TakeIf(recognized bool) bool {
	if recognized {
		p.next++
	}
	return recognized
}

// Skip moves past n values, and returns the position of the first.
func (p *Options) Skip(n int) int {
	p.next += n
	return p.next - n
}

// Bytes reads a value.
func (p *Options) Bytes() []byte { return p.c.Args[p.Skip(1)] }

// Integer reads a value like [command.Call.Integer].
func (p *Options) Integer() int64 { return p.AtLeast(math.MinInt64, command.ErrNotInteger) }

// AtLeast reads a value like [command.Call.AtLeast], with one error for both faults.
func (p *Options) AtLeast(least int64, refusal string) int64 {
	n, ok := resp.ParseInt(p.Bytes())
	p.Require(ok && n >= least, refusal)
	if p.failed {
		return 0
	}
	return n
}

// IntegerFrom is Integer with a lower limit, which has its own error.
func (p *Options) IntegerFrom(least int64, refusal string) int64 {
	n := p.Integer()
	p.Require(n >= least, refusal)
	return n
}

// Window reads the two values of LIMIT.
func (p *Options) Window() Window { return Window{Offset: p.Integer(), Count: p.Integer()} }

// Fail fails the call, unless that has happened already.
func (p *Options) Fail(refusal string) { p.Require(false, refusal) }

// Require is Fail unless a condition holds.
func (p *Options) Require(condition bool, refusal string) {
	if !condition && !p.failed {
		p.c.Fail(refusal)
		p.failed = true
	}
}

// Check takes the result of a parser that fails the call by itself.
func (p *Options) Check(ok bool) { p.failed = p.failed || !ok }
