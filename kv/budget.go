package kv

// Work measures the time of a command. One unit is about a nanosecond, the time
// to copy one byte to new memory. `go test ./kv -run '^$' -bench Budget` shows
// the times. The numbers belong to the log format, because every replica must
// use the same.
const (
	// minBudget is the work that every command may do. A large limit on values
	// raises it (see budgetFor). A transaction counts as one command.
	minBudget = 64 << 20

	workCommand = 512     // to decode a command, and to remove expired keys before it
	workArg     = 64      // to decode an argument and to hash a key
	workKey     = 2 << 10 // to find a key, or to put or remove one
	workAgain   = 512     // to put or remove the key of the last look-up
	workReply   = 2       // to add a byte to the reply, which the connection copies once more
	workVisit   = 256     // to step to the next key of a shard
	workMatch   = 1       // a step of a pattern
	workCell    = 4       // a cell of the table of LCS
	workShard   = 64      // to search a shard
	workSkip    = 16      // to pass an empty shard
	workHash    = 3       // to hash a byte
	workDigit   = 16      // a digit, or a bit of the exponent, of a number with a fraction
	workNoFloat = 1 << 15 // to find that such a number is out of range

	workVacate = 768 << 10 // to take all keys out of a database

	// maxArgs is the largest number of arguments of a command, its name
	// included.
	maxArgs = 1 << 17
)

const errBudget = "ERR not executed: the command exceeds its work budget; split it up, or use SCAN"

// budget bounds the work of one command. Each step spends its work before it
// begins, and does nothing once the budget is overdrawn.
type budget struct {
	given, left int
	found       []byte // the key of the last look-up
	appended    []byte // the key of the last change, if that was an APPEND
	refusal     string // replaces errBudget
}

// budgetFor returns the budget of a command for values of up to maxValue bytes.
// It is always enough to replace one value and to return the old one.
func budgetFor(maxValue int) budget {
	n := max(minBudget, (1+workReply)*maxValue+1<<20)
	return budget{given: n, left: n}
}

// find returns the work to find a key. Among many keys, most of it is waiting
// for memory. A repeated look-up of the same argument is cheaper.
func (b *budget) find(key []byte) int {
	again := len(key) > 0 && len(b.found) == len(key) && &b.found[0] == &key[0]
	b.found = key
	if again {
		return workAgain + len(key)
	}
	return workKey + len(key)
}

// forgetKeys ends the lower prices for the last keys, which now name other items.
func (b *budget) forgetKeys() { b.found, b.appended = nil, nil }

// spend takes work from the budget. It returns false if the budget is
// overdrawn. The command then stops, and [Store.start] undoes its changes.
func (b *budget) spend(work int) bool {
	b.left -= work
	return b.left >= 0
}

// limit withholds all work above minBudget until release. So a large limit on
// values does not prolong an endless script.
func (b *budget) limit() (release func()) {
	withheld := max(b.left-minBudget, 0)
	b.left -= withheld
	return func() {
		if !b.overdrawn() {
			b.left += withheld
		}
	}
}

// abandon ends the command like an overdrawn budget, with another error.
func (b *budget) abandon(refusal string) { b.left, b.refusal = -1, refusal }

// overdrawn reports whether the command needs more work than its budget allows.
func (b *budget) overdrawn() bool { return b.left < 0 }

// spent returns the work of the command so far.
func (b *budget) spent() int { return b.given - max(b.left, 0) }

// Work returns the work of this process on the store so far. It includes expiry and
// shard migration, which have bounds of their own instead of a budget.
func (s *Store) Work() int64 { return s.work }
