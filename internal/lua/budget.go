package lua

import "errors"

// ErrBudget is the error of a script that used up its budget. No script can
// catch it.
var ErrBudget = errors.New("script exceeded its budget")

// stepWork is the price of a step, such as a node of the syntax tree. An allocated
// byte costs 1.
const stepWork = 16

// Prices of allocations, in bytes.
const (
	valueBytes    = 24
	nodeBytes     = 56
	tableBytes    = 96
	functionBytes = 96
	cellBytes     = 32
	stringBytes   = 32 // without the text
	threadBytes   = 16 << 10
	callBytes     = 256
	tokenBytes    = 192 // in the syntax tree and in the compiled form
)

// abort ends a run. Protected calls pass it on.
type abort struct{ err error }

// meter takes work from the caller's budget.
type meter struct{ left *int }

// charge takes steps and bytes from the budget before the work is done.
func (m meter) charge(steps, bytes int) {
	if *m.left -= steps*stepWork + bytes; *m.left < 0 {
		panic(abort{ErrBudget})
	}
}

// chargeText charges a new string of n bytes.
func (m meter) chargeText(n int) { m.charge(4, n+stringBytes) }

// chargeCompare charges the comparison of n bytes.
func (m meter) chargeCompare(n int) { m.charge(1+n>>6, 0) }

// str returns a new string as a value and charges it.
func (m meter) str(s string) Value {
	m.chargeText(len(s))
	return Value{ref: s}
}
