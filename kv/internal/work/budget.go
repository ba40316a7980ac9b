package work

import "diskv/internal/redis/verdict"

// Work measures the time of a command. One unit is about a nanosecond, the time
// to copy one byte to new memory. `go test ./kv -run '^$' -bench Budget` shows
// the times. The numbers belong to the log format, because every replica must
// use the same.
const (
	// MinBudget is the work that every command may do at feature level 0.1. A large limit
	// on values raises it (see For). A transaction counts as one command.
	MinBudget = 64 << 20
	// PerMilli converts the setting command-time-limit to work.
	PerMilli = 640 << 10
)

// The error replies after an overdrawn budget, at feature level 0.1 and later.
const (
	ErrBudget    = verdict.OverBudget
	ErrTimeLimit = verdict.OverTimeLimit
)

// errDropped ends a command whose outcome nobody will see.
const errDropped = "ERR the command was dropped"

// Budget bounds the work and the working memory of one command. Each step spends its work
// before it begins, and does nothing once the budget is overdrawn.
type Budget struct {
	given, Left int
	unused      int    // withheld or abandoned
	Appended    []byte // the key of the last change, if that was an APPEND
	Flushes     int    // of the command so far
	Sealed      int    // bytes of lists that it has sealed or unsealed, minus those of the arguments of these writes
	Vacated     uint64 // a bit for each database that one of them has emptied
	Refusal     string // replaces the error about the exceeded work

	pause    func() bool
	interval int  // work between two pauses
	pauseAt  int  // the next pause comes when Left is below it; never negative
	passed   int  // unpaid work since the last pause
	dropped  bool // pause has returned false

	dearMatches bool // a step of a pattern costs twice [MatchStep]

	memory  holdings
	lookups lookups
	copies  copies
	opened  *opened // nil until the command opens a value that may spill
	missing error   // see Lack
}

// Of returns a budget with the given work.
func Of(work int) Budget { return Budget{given: work, Left: work} }

// Reset makes b the result of [Of], without a copy.
func (b *Budget) Reset(work int) {
	*b = Budget{}
	b.given, b.Left = work, work
}

// Spend takes work from the budget. It returns false if the budget is overdrawn. The
// command then stops, and the store undoes its changes.
func (b *Budget) Spend(work int) bool {
	b.Left -= work
	return b.Left >= b.pauseAt || b.rest()
}

// Expect overdraws the budget at once if it lacks the work that a read is about to spend. That read then starts on a view, without
// a first attempt in vain.
func (b *Budget) Expect(work int) {
	if work > b.Left {
		b.Spend(work)
	}
}

// credit returns the work that Spend takes without a pause or an overdraft. It is negative after an overdraft.
func (b *Budget) credit() int { return b.Left - b.pauseAt }

// PauseEvery makes Spend and Pass call pause after each interval of work. Pauses never change
// the outcome of a command. If pause returns false, the command is dropped.
func (b *Budget) PauseEvery(interval int, pause func() bool) {
	b.pause, b.interval, b.pauseAt = pause, interval, max(b.Left-interval, 0)
}

// rest pauses, unless the budget is overdrawn.
func (b *Budget) rest() bool {
	if b.Left >= 0 {
		b.pauseAt = max(b.Left-b.interval, 0)
		b.callPause()
	}
	return b.Left >= 0
}

// Pass counts work toward the next pause only. It serves work that is already paid, or that must
// go on after an overdraft, such as the undo. It returns false if the budget is overdrawn.
func (b *Budget) Pass(work int) bool {
	b.passed += work
	if b.passed >= b.interval && b.pause != nil {
		b.callPause()
	}
	return !b.Overdrawn()
}

func (b *Budget) callPause() {
	b.passed = 0
	if !b.dropped && !b.pause() {
		b.Drop()
	}
}

// Drop ends the command without an outcome, and without an undo.
func (b *Budget) Drop() {
	b.dropped = true
	b.Abandon(errDropped)
}

// Dropped reports whether the command has ended in that way.
func (b *Budget) Dropped() bool { return b.dropped }

// LimitTo withholds all work above a limit until [Budget.Restore].
func (b *Budget) LimitTo(limit int) (withheld int) {
	withheld = max(b.Left-limit, 0)
	b.shift(-withheld)
	return withheld
}

// Restore gives back the work that LimitTo has withheld, unless the budget is overdrawn.
func (b *Budget) Restore(withheld int) {
	if !b.Overdrawn() {
		b.shift(withheld)
	}
}

// Try runs a step that changes nothing, with a limit on its work. It returns false if that limit has ended the step. The budget
// has then lost exactly the limit, and the command goes on.
func (b *Budget) Try(limit int, step func()) (within bool) {
	if b.Left <= limit {
		step()
		return true
	}
	defer b.Restore(b.LimitTo(limit))
	step()
	if !b.Overdrawn() || b.Refusal != "" {
		return true
	}
	b.Left = 0
	return false
}

// shift changes the size of the budget, but neither the spent work nor the way to the next pause.
func (b *Budget) shift(work int) {
	toPause := min(b.Left-b.pauseAt, b.interval)
	b.unused -= work
	b.Left += work
	if b.pause != nil {
		b.pauseAt = max(b.Left-toPause, 0)
	}
}

// Abandon ends the command like an overdrawn budget, with another error.
func (b *Budget) Abandon(refusal string) {
	b.unused += max(b.Left, 0)
	b.Left, b.Refusal = -1, refusal
}

// Overdrawn reports whether the command needs more than its budget allows.
func (b *Budget) Overdrawn() bool { return b.Left < 0 }

// Used returns the work of the command so far.
func (b *Budget) Used() int { return b.Spent() - b.unused }

// Spent is Used plus the work that was withheld or abandoned. Feature level 0.1 counts that.
func (b *Budget) Spent() int { return b.given - max(b.Left, 0) }
