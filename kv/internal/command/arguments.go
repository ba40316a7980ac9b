package command

import (
	"encoding/binary"
	"fmt"
	"math"

	"diskv/internal/redis/resp"
)

// Integer parses argument i. If that is no integer, it fails the call and
// returns false.
func (c *Call) Integer(i int) (int64, bool) {
	n, ok := resp.ParseInt(c.Args[i])
	if !ok {
		c.Fail(ErrNotInteger)
	}
	return n, ok
}

// AtLeast is Integer with a lower limit, and with one error for both faults.
func (c *Call) AtLeast(i int, least int64, refusal string) (int64, bool) {
	n, ok := resp.ParseInt(c.Args[i])
	if !ok || n < least {
		c.Fail(refusal)
		return 0, false
	}
	return n, true
}

// OptionalCount parses the arguments "key [count]". The count is 1 by default.
func (c *Call) OptionalCount() (int64, bool) {
	switch len(c.Args) {
	case 2:
		return 1, true
	case 3:
		return c.AtLeast(2, 0, "ERR value is out of range, must be positive")
	}
	c.Fail(ErrSyntax)
	return 0, false
}

// Fits reports whether a value may have n bytes. If not, it fails the call.
func (c *Call) Fits(n int) bool {
	if n > c.MaxValue {
		c.Fail(ErrValueTooLarge)
		return false
	}
	return true
}

// Moment is a point in time as a command states it.
type Moment struct {
	Given    int64 // in ms
	Relative bool  // counts from now, otherwise from the Unix epoch
}

// Expiry converts m to ms of log time. The zero moment becomes 0, which means
// never. It returns false if the result is out of range.
func (c *Call) Expiry(m Moment) (int64, bool) {
	if m == (Moment{}) {
		return 0, true
	}
	if !m.Relative {
		at := c.logOf(m.Given)
		if at == 0 {
			at = -1 // long ago; 0 would mean never
		}
		return at, true
	}
	if m.Given > math.MaxInt64-c.Now {
		return 0, false
	}
	return c.Now + m.Given, true
}

// Millis converts n to ms. n is in seconds, or in ms already. It returns false
// if the result is out of range.
func Millis(n int64, seconds bool) (int64, bool) {
	if !seconds {
		return n, true
	}
	if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
		return 0, false
	}
	return n * 1000, true
}

// Is reports whether arg equals word, ignoring case. The word must be in upper
// case.
func Is(arg []byte, word string) bool {
	if len(arg) != len(word) {
		return false
	}
	for i, b := range arg {
		if b >= 'a' && b <= 'z' {
			b -= 'a' - 'A'
		}
		if b != word[i] {
			return false
		}
	}
	return true
}

// WrongArguments returns the error for a wrong number of arguments.
func WrongArguments(name string) string {
	return fmt.Sprintf("ERR wrong number of arguments for '%s' command", name)
}

// MaxArgs is the largest number of arguments of a command, its name
// included, at feature level 0.1. Later levels leave the bound to the member's memory.
const MaxArgs = 1 << 17

// HardMaxValue is the largest size of a value in RESP, in bytes. No command can
// have a higher limit.
const HardMaxValue = 512 << 20

// MaxEntry is the size of the largest entry of a collection, in bytes.
const MaxEntry = HardMaxValue - 1 - binary.MaxVarintLen64 // fits into a part
