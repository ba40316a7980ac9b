package lowdisk

import (
	"cmp"
	"slices"
)

// A worker that reads a pending entry again and then acknowledges it has wasted nothing. So the waste of a write that frees nothing is
// a *debt*, which progress on the keys of that write repays. A client that circles on a busy queue would live on the progress of its
// workers. So each time that a source is spent, it gets half as much from then on.

const (
	// maxDebts bounds the table, so that the floors of its sources add up to one allowance.
	maxDebts = Size / floor
	// debtFloor replaces the floor until the allowance is overdrawn. Workers have debts, so the waste of others must not stop them.
	debtFloor = Size / 4
	// repaidWrites is the multiple of its own size that a write with progress repays. A worker may claim a job, and renew that claim.
	repaidWrites = 3
	// maxStrikes is the number of times that a source can be spent. It then stays so until space is free.
	maxStrikes = 4
	// probationBytes is what a spent source may waste after some progress.
	probationBytes = floor / 4
)

// Debtor is the source of a write that frees nothing. It is finer than a [Source], because workers use the same command on other keys,
// or as other consumers.
type Debtor struct {
	Name    string // of the command or script
	Unknown bool   // the group has not stored the script
	Words   uint32 // the hash of its arguments, apart from numbers
	Keys    []Key  // that it declares, if it changes a queue; without any, all progress repays it
}

// debt is the waste of a source that no progress has repaid.
type debt struct {
	Debtor
	isPooled bool // it stands for all calls with its name that have no debt of their own
	bytes    int64
	isSpent  bool
	strikes  int  // how often it has been spent
	isRepaid bool // progress has concerned it, so it may be that of a worker
}

// ownDebt returns the debt of a source, or nil.
func (a *Allowance) ownDebt(of Debtor) *debt {
	return a.findDebt(func(d *debt) bool { return !d.isPooled && d.Words == of.Words && d.Name == of.Name })
}

// pooledDebt returns the debt of all other calls with a name, or nil. The empty name stands for the names that the table cannot hold.
func (a *Allowance) pooledDebt(name string) *debt {
	return a.findDebt(func(d *debt) bool { return d.isPooled && d.Name == name })
}

func (a *Allowance) findDebt(matches func(*debt) bool) *debt {
	if i := slices.IndexFunc(a.debts, matches); i >= 0 {
		return a.debts[i]
	}
	return nil
}

// HasSpentDebtors reports whether [Allowance.BarsDebtor] can be true.
func (a *Allowance) HasSpentDebtors() bool {
	return slices.ContainsFunc(a.debts, func(d *debt) bool { return d.isSpent })
}

// BarsDebtor reports whether the writes of a source must stay out of the log, unless they drain: see [Allowance.Drains].
func (a *Allowance) BarsDebtor(from Debtor) bool {
	d := a.debtOf(from)
	return d != nil && d.isSpent
}

// HasBeenSpent reports whether a source has been spent, and still has a debt.
func (a *Allowance) HasBeenSpent(from Debtor) bool {
	d := a.debtOf(from)
	return d != nil && d.strikes > 0
}

// debtOf returns the debt by which a source is judged, or nil.
func (a *Allowance) debtOf(from Debtor) *debt {
	d := cmp.Or(a.ownDebt(from), a.pooledDebt(from.Name))
	if d == nil && from.Unknown {
		return a.pooledDebt("")
	}
	return d
}

// ChargeDebtor counts a logged write that has freed nothing.
func (a *Allowance) ChargeDebtor(from Debtor, bytes int) {
	if a.BarsDebtor(from) { // it was under way, or has come from a member that does not refuse it
		return
	}
	d := a.ownDebt(from)
	if d == nil {
		a.poolSmallestDebt()
		d = &debt{Debtor: from}
		a.debts = append(a.debts, d)
	}
	wasted := int64(bytes) + framingBytes
	a.wasted += wasted
	a.raise(d, wasted)
}

// debtLimit returns the debt at which a source is spent.
func (a *Allowance) debtLimit(d *debt) int64 {
	limit := max(a.left(), debtFloor)
	if a.isOverdrawn() {
		limit = floor
	}
	if d.isRepaid && d.strikes == 0 {
		return limit
	}
	return min(limit, Circles.ceiling())
}

// raise adds to a debt.
func (a *Allowance) raise(d *debt, bytes int64) {
	d.bytes += bytes
	if !d.isSpent && d.bytes >= a.debtLimit(d) {
		d.isSpent = true
		d.strikes++
	}
}

// poolSmallestDebt frees a place in a full table. So a client whose arguments always differ is one source too.
func (a *Allowance) poolSmallestDebt() {
	var smallest *debt
	own := 0
	for _, d := range a.debts {
		if d.isPooled {
			continue
		}
		own++
		if smallest == nil || d.bytes < smallest.bytes {
			smallest = d
		}
	}
	if own < maxDebts {
		return
	}
	name := smallest.Name
	if a.pooledDebt(name) == nil && len(a.debts)-own >= maxDebts {
		name = ""
	}
	pool := a.pooledDebt(name)
	if pool == nil {
		pool = &debt{Debtor: Debtor{Name: name}, isPooled: true}
		a.debts = append(a.debts, pool)
	}
	a.raise(pool, smallest.bytes)
	a.debts = slices.DeleteFunc(a.debts, func(d *debt) bool { return d == smallest })
}

// repay divides the progress of a write among the debts on the keys that it has changed. It does so again among those without keys,
// which may be many.
func (a *Allowance) repay(changed []Key, bytes int) {
	isChanged := func(key Key) bool { return slices.Contains(changed, key) }
	a.divide(bytes, func(d *debt) bool { return slices.ContainsFunc(d.Keys, isChanged) })
	a.divide(bytes, func(d *debt) bool { return len(d.Keys) == 0 })
}

func (a *Allowance) divide(bytes int, concerns func(*debt) bool) {
	var concerned []*debt
	for _, d := range a.debts {
		if d.strikes < maxStrikes && concerns(d) {
			concerned = append(concerned, d)
		}
	}
	for _, d := range concerned {
		repaid := repaidWrites * (int64(bytes) + framingBytes) / int64(len(concerned)) >> d.strikes
		if d.isSpent {
			repaid = max(d.bytes-a.debtLimit(d), 0) + probationBytes
			d.isSpent = false
		}
		repaid = min(repaid, d.bytes)
		d.isRepaid = true
		d.bytes -= repaid
		a.wasted -= repaid
	}
	a.debts = slices.DeleteFunc(a.debts, func(d *debt) bool { return d.bytes == 0 })
}
