package lua

import (
	"errors"
	"math"
)

// ErrBudget is the error of a script whose budget has refused work or memory. No script can
// catch it.
var ErrBudget = errors.New("script exceeded its budget")

// Budget bounds the work and the memory of a run or a compilation. Spend and Pass may suspend
// the caller, and are called every few milliseconds.
type Budget interface {
	// Spend takes work, and returns false once the budget is overdrawn.
	Spend(work int) bool
	// Pass reports progress in work that is already paid. It returns false like Spend.
	Pass(work int) bool
	// Hold takes bytes of memory, and returns false once the budget is overdrawn.
	Hold(bytes int) bool
	// Free takes back a Hold.
	Free(bytes int)
	// Spare returns the bytes that Hold would still grant.
	Spare() int
}

// Allowance is a [Budget] of work alone. Its value is the remaining work.
type Allowance int

// Spend implements [Budget].
func (a *Allowance) Spend(work int) bool {
	*a -= Allowance(work)
	return *a >= 0
}

// Pass implements [Budget].
func (a *Allowance) Pass(int) bool { return *a >= 0 }

// Hold implements [Budget].
func (a *Allowance) Hold(int) bool { return *a >= 0 }

// Free implements [Budget].
func (*Allowance) Free(int) {}

// Spare implements [Budget].
func (*Allowance) Spare() int { return math.MaxInt }

// abort ends a run. Protected calls pass it on.
type abort struct{ err error }

// quantum is the work that a meter collects before it calls the budget.
const quantum = 64 << 10

// meter collects the work and the allocations of a run, and hands them to the budget.
type meter struct {
	credit int // quantum minus the work that the budget has not seen
	passed int // paid work that the budget has not seen pass
	rules  Rules
	budget Budget
	account
}

func newMeter(b Budget, r Rules) meter { return meter{credit: quantum, rules: r, budget: b} }

// spend takes work before it is done.
func (m *meter) spend(work int) {
	m.credit -= work
	if m.credit < 0 {
		m.settle()
	}
}

// settle hands all collected work to the budget, and ends the run if that is overdrawn.
func (m *meter) settle() {
	if !m.flush() {
		panic(abort{ErrBudget})
	}
}

func (m *meter) flush() bool {
	work := quantum - m.credit
	m.credit = quantum
	return m.budget.Spend(work)
}

// finish settles the work and frees the memory. It returns the error of a run that ended
// with the panic r.
func (m *meter) finish(r any) error {
	m.budget.Free(m.held)
	if !m.flush() {
		return ErrBudget
	}
	return errorOf(r)
}

// pass reports progress in a long operation that has paid in advance.
func (m *meter) pass(work int) {
	m.passed += work
	if m.passed > quantum {
		m.report()
	}
}

func (m *meter) report() {
	m.budget.Pass(m.passed)
	m.passed = 0
	m.settle()
}

// steps charges n steps of a library or a table.
func (m *meter) steps(n int) { m.spend(n * m.rules.step) }

// charge takes steps, and bytes that are about to be allocated.
func (m *meter) charge(steps, bytes int) {
	m.allocate(bytes)
	m.spend(steps*m.rules.step + bytes)
}

// chargeAt is charge for bytes with a price of their own.
func (m *meter) chargeAt(price, steps, bytes int) {
	m.allocate(bytes)
	m.spend(steps*m.rules.step + price)
}

// chargeFlat is charge for bytes without pointers, which the collector does not read.
func (m *meter) chargeFlat(steps, bytes int) {
	m.allocate(bytes)
	m.spend(steps*m.rules.step + m.flat(bytes))
}

// flat returns the price of a copy of n bytes of text.
func (m *meter) flat(n int) int { return (n - min(n, m.rules.cached)/2) >> m.rules.flatShift }

// chargeText charges a new string of n bytes.
func (m *meter) chargeText(n int) { m.chargeAt(stringBytes+m.flat(n), 4, n+stringBytes) }

// chargeConcat is chargeText for the operator .., which only copies and never looks at a byte.
func (m *meter) chargeConcat(n int) {
	rebate := min(n, m.rules.cached) / 16 * m.rules.concatRebate
	m.chargeAt(stringBytes+m.flat(n)-rebate, 4, n+stringBytes)
}

// shortCompare is the bytes of a comparison that are presumed to be in the CPU's cache. The number belongs to the log format.
const shortCompare = 1 << 10

// chargeCompare charges the comparison of n bytes.
func (m *meter) chargeCompare(n int) {
	uncached := max(n-shortCompare, 0) / 64
	m.spend((1+n>>m.rules.compareShift)*m.rules.step + uncached*m.rules.uncachedCompare)
}

// str returns a new string as a value and charges it.
func (m *meter) str(s string) Value {
	m.chargeText(len(s))
	return m.named(s)
}
