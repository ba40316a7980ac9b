package work

// Work measures the time of a command. One unit is about a nanosecond, the time
// to copy one byte to new memory. `go test ./kv -run '^$' -bench Budget` shows
// the times. The numbers belong to the log format, because every replica must
// use the same.
const (
	// MinBudget is the work that every command may do. A large limit on values
	// raises it (see For). A transaction counts as one command.
	MinBudget = 64 << 20
)

// ErrBudget is the error reply after an overdrawn budget.
const ErrBudget = "ERR not executed: the command exceeds its work budget; split it up, or use SCAN"

// Budget bounds the work of one command. Each step spends its work before it
// begins, and does nothing once the budget is overdrawn.
type Budget struct {
	given, Left int
	found       []byte // the key of the last look-up
	Appended    []byte // the key of the last change, if that was an APPEND
	Refusal     string // replaces ErrBudget
}

// For returns the budget of a command for values of up to MaxValue bytes.
// It is always enough to replace one value and to return the old one.
func For(maxValue int) Budget {
	n := max(MinBudget, (1+Reply)*maxValue+1<<20)
	return Budget{given: n, Left: n}
}

// Find returns the work to find a key. Among many keys, most of it is waiting
// for memory. A repeated look-up of the same argument is cheaper.
func (b *Budget) Find(key []byte) int {
	again := len(key) > 0 && len(b.found) == len(key) && &b.found[0] == &key[0]
	b.found = key
	if again {
		return Again + len(key)
	}
	return Key + len(key)
}

// ForgetKeys ends the lower prices for the last keys, which now name other items.
func (b *Budget) ForgetKeys() { b.found, b.Appended = nil, nil }

// Spend takes work from the budget. It returns false if the budget is
// overdrawn. The command then stops, and [Store.start] undoes its changes.
func (b *Budget) Spend(work int) bool {
	b.Left -= work
	return b.Left >= 0
}

// Limit withholds all work above MinBudget until release. So a large limit on
// values does not prolong an endless script.
func (b *Budget) Limit() (release func()) {
	withheld := max(b.Left-MinBudget, 0)
	b.Left -= withheld
	return func() {
		if !b.Overdrawn() {
			b.Left += withheld
		}
	}
}

// Abandon ends the command like an overdrawn budget, with another error.
func (b *Budget) Abandon(refusal string) { b.Left, b.Refusal = -1, refusal }

// Overdrawn reports whether the command needs more work than its budget allows.
func (b *Budget) Overdrawn() bool { return b.Left < 0 }

// Spent returns the work of the command so far.
func (b *Budget) Spent() int { return b.given - max(b.Left, 0) }
