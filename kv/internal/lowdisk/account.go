// Package lowdisk bounds the space that the calls of scripts take on a low disk.
//
// A worker's script must get into the log, so that a queue can drain. A producer's script may look the same up to its first write, and is
// refused only in the log, or adds far more than it has removed. So each member counts such calls while it applies them, in two shares.
// When a share is used up, the member bars the scripts that have caused that. All others go on.
//
// A worker whose script to finish a job is barred must not go on taking jobs, because it would run each of them twice. So:
//
//   - Refusals bar only the calls that are as large as a refused one. A worker's other results still pass.
//   - If a script that takes jobs is barred for its growth, then so is every script that takes jobs and adds something.
//
// The results of jobs can be far larger than a share. So workers need none while the disk has plenty of space: see [Account.Measure].
//
// Deleting must go on too. So a script that has only wasted the log with its arguments is barred only for further large calls.
package lowdisk

import (
	"cmp"
	"slices"
)

const (
	// Share is the number of bytes that refused calls may take in all. Growing calls get at least as much.
	Share = 4 << 20
	// growthShare is the divisor of the free space for growing calls.
	growthShare = 6
	// plentyBytes is the free space that workers must leave to need no share.
	plentyBytes = 64 << 20
	// exemptShare is the divisor in [Account.BarsExempt], and framingBytes about what the log adds to a command.
	exemptShare, framingBytes = 8, 128
	// tolerated is the number of bytes that a script may have taken of a share without being barred.
	tolerated = 64 << 10
	// toleratedIdle is the same for the idle calls of a script that no trial can foresee.
	toleratedIdle = 1 << 20
	// The arguments of a worker's call, and the growth of the keys by it, that cost nothing.
	usualArguments, usualGrowth = 2 << 10, 1 << 10
	// untriedShare is the number of bytes for the calls of each command that no trial can judge.
	untriedShare = 256 << 10
	// maxScripts bounds the table. Each call of a further script counts as its first.
	maxScripts = 4096
)

// Script is a script or function of a call.
type Script struct {
	Name        string // its hash, or the name of a function
	SourceBytes int    // 0 unless the call has the source
	Unknown     bool   // the group has not stored it
}

// argumentBytes returns the size of a call without its sources.
func argumentBytes(scripts []Script, bytes int) int {
	for _, s := range scripts {
		bytes -= s.SourceBytes
	}
	return bytes
}

// Call describes a logged call after its run.
type Call struct {
	Bytes   int   // in the log
	Growth  int64 // of the keys; negative if they have shrunk
	Works   bool  // it has taken an element from a queue, and has added something
	Renews  bool  // it has renewed a lock, and has taken nothing
	Idle    bool  // it has changed nothing, as the poll of an empty queue
	Refused bool  // for the disk, as a whole or in a part that the script has ignored
}

// excess returns the bytes of a successful call that no worker needs.
func (c Call) excess(scripts []Script) int64 {
	return max(int64(argumentBytes(scripts, c.Bytes)-usualArguments)+min(c.Growth, 0), c.added())
}

// added returns the part of the excess that smaller arguments would not avoid. A renewal counts whole, because nothing else ends its repetition.
func (c Call) added() int64 {
	if c.Renews {
		return int64(c.Bytes)
	}
	return max(c.Growth-usualGrowth, 0)
}

// usage is what calls have taken of the two shares, in bytes.
type usage struct{ refused, grown int64 }

// record is the history of a script.
type record struct {
	usage
	added        int64 // the part of grown for [Call.added]
	leastRefused int   // the smallest arguments of a refused call
	works        bool  // see [Call.Works]
}

// Account has the costs since a disk became low. The zero value has none.
type Account struct {
	total         usage
	firstCalls    int64 // the part of total for the first call of each script
	pending       int64 // bytes of the large calls that have passed, and are not charged yet
	idle          int64 // bytes of the idle calls
	renewals      int64 // bytes of the renewals outside scripts
	exempt        int64 // bytes of the writes that have passed a nearly full disk without deleting a key
	byScript      map[string]record
	idleBy        map[string]int64 // the part of idle for each script
	idleWrites    int64            // bytes of the plain writes that have passed, although they would change nothing
	postponements int64            // bytes of the plain writes that have only put off deadlines
	untried       map[string]int64 // by command: bytes of the writes that no trial can judge

	workerGrows bool // a script that works has taken more than is tolerated of the share for growth

	leastKeys int64 // the least bytes of all keys that [Account.Measure] has seen
	plenty    bool  // workers need no share for growth
}

// Measure takes the free bytes of the log, and the bytes of all keys. The disk has plenty of space if it would keep plentyBytes
// after a snapshot with all that the keys have grown. So a deletion gives space back, and what the log has taken stays counted.
func (a *Account) Measure(free, keys int64) {
	a.leastKeys = min(cmp.Or(a.leastKeys, keys), keys)
	a.plenty = free-(keys-a.leastKeys) > plentyBytes
}

// mayGrow reports whether a script needs no share for its growth and its arguments.
func (a *Account) mayGrow(s Script) bool { return a.plenty && a.byScript[s.Name].works }

// Charge counts a call against each of its scripts.
func (a *Account) Charge(scripts []Script, call Call) {
	a.pending = max(a.pending-int64(call.Bytes), 0)
	if call.Idle && !call.Refused {
		a.chargeIdle(scripts, int64(call.Bytes))
	}
	var cost usage
	if call.Refused {
		cost.refused = int64(call.Bytes)
	} else if !call.Works || !a.plenty {
		cost.grown = call.excess(scripts)
	}
	if cost == (usage{}) && !call.Works {
		return
	}
	if a.byScript == nil {
		a.byScript = make(map[string]record)
	}
	a.total.refused += cost.refused
	a.total.grown += cost.grown
	if slices.ContainsFunc(scripts, func(s Script) bool { return a.byScript[s.Name].usage == usage{} }) {
		a.firstCalls += cost.refused + cost.grown
	}
	arguments := argumentBytes(scripts, call.Bytes)
	for _, s := range scripts {
		r, known := a.byScript[s.Name]
		if call.Refused && (r.refused == 0 || arguments < r.leastRefused) {
			r.leastRefused = arguments
		}
		r.refused += cost.refused
		r.grown += cost.grown
		r.added += min(call.added(), cost.grown)
		r.works = r.works || call.Works && !call.Refused
		a.workerGrows = a.workerGrows || r.works && r.grown > tolerated
		if known || len(a.byScript) < maxScripts {
			a.byScript[s.Name] = r
		}
	}
}

func (a *Account) chargeIdle(scripts []Script, bytes int64) {
	a.idle += bytes
	if a.idleBy == nil {
		a.idleBy = make(map[string]int64)
	}
	for _, s := range scripts {
		if a.idleBy[s.Name] > 0 || len(a.idleBy) < maxScripts {
			a.idleBy[s.Name] += bytes
		}
	}
}

// Bars reports whether a call with a size in bytes must stay out of a log that has some free bytes. Some programs make a new source for
// each call. If those have taken half of a share, only short new sources pass, such as an operator's deletion.
func (a *Account) Bars(scripts []Script, bytes int, free int64) bool {
	refusalsEnd, growthEnds := a.total.refused >= Share, a.total.grown >= growthLimit(free)
	barsUnknown := (refusalsEnd || growthEnds) && a.firstCalls >= Share/2 && bytes > usualGrowth
	arguments := argumentBytes(scripts, bytes)
	return slices.ContainsFunc(scripts, func(s Script) bool {
		r := a.byScript[s.Name]
		switch {
		case refusalsEnd && r.refused > tolerated && arguments >= r.leastRefused-r.leastRefused/8: // the log has some more stamps
			return true
		case growthEnds && !a.mayGrow(s) && (r.added > tolerated || r.works && a.workerGrows):
			return true
		}
		return s.Unknown && barsUnknown
	})
}

// growthLimit returns the share of the growing calls in a log that has some free bytes.
func growthLimit(free int64) int64 { return max(Share, free/growthShare) }

// BarsLarge reports whether a call must stay out of the log for the size of its arguments. held is the size of the keys that it declares.
// Their deletion would pay for the arguments. A call need not delete them, so that credit ends after one more share.
func (a *Account) BarsLarge(scripts []Script, bytes int, free, held int64) bool {
	overdrawn := a.total.grown - growthLimit(free)
	if overdrawn >= Share {
		held = 0
	}
	if overdrawn < 0 || int64(argumentBytes(scripts, bytes)-usualArguments) <= held {
		return false
	}
	return slices.ContainsFunc(scripts, func(s Script) bool { return a.byScript[s.Name].grown > tolerated && !a.mayGrow(s) })
}

// BarsIdle reports whether a call that will probably change nothing must stay out of the log. A poll that reads the clock
// cannot be answered outside it. The same script passes when it finds a job.
func (a *Account) BarsIdle() bool { return a.idle >= Share }

// BarsIdleScripts is [Account.BarsIdle] for a call that no trial can foresee. It judges by the past of the call's own scripts.
// All such calls together get one more share. After that, only stored scripts that have never been idle pass.
func (a *Account) BarsIdleScripts(scripts []Script) bool {
	return a.BarsIdle() && slices.ContainsFunc(scripts, func(s Script) bool {
		own := a.idleBy[s.Name]
		suspect := own > 0 || s.Unknown || len(a.idleBy) >= maxScripts
		return own >= toleratedIdle || suspect && a.idle >= 2*Share
	})
}

// AdmitIdleWrite counts a plain write that is about to enter the log, although it would change nothing. It returns false if
// such writes have used up their share.
func (a *Account) AdmitIdleWrite(bytes int) bool { return take(&a.idleWrites, bytes) }

// AdmitPostponement is the same for a plain write that only puts off deadlines.
func (a *Account) AdmitPostponement(bytes int) bool { return take(&a.postponements, bytes) }

// take adds a write to the used bytes of a share, unless that is used up.
func take(used *int64, bytes int) (taken bool) {
	if *used >= Share {
		return false
	}
	*used += int64(bytes) + framingBytes
	return true
}

// AdmitUntried is the same for a command that no trial can judge. Each one has its own share, so that the retries of one do not bar the others.
func (a *Account) AdmitUntried(name string, bytes int) bool {
	if a.untried[name] >= untriedShare {
		return false
	}
	if a.untried == nil {
		a.untried = make(map[string]int64)
	}
	a.untried[name] += int64(bytes) + framingBytes
	return true
}

// ChargeRenewal counts a renewal outside scripts.
func (a *Account) ChargeRenewal(bytes int) { a.renewals += int64(bytes) }

// BarsRenewals reports whether those have used up a share of their own. The writes of a cache look the same.
func (a *Account) BarsRenewals() bool { return a.renewals >= Share }

// ChargeExempt counts a write that passes a nearly full disk, although it deletes no key.
func (a *Account) ChargeExempt(bytes int) { a.exempt += int64(bytes) + framingBytes }

// BarsExempt reports whether such a write exceeds their share of the bytes that a disk keeps for deletions.
func (a *Account) BarsExempt(bytes int, forDeletions int64) bool {
	return a.exempt+int64(bytes) > forDeletions/exemptShare
}

// Admit counts a call that is about to enter the log. It returns false if too many large ones are under way: hundreds of
// clients could otherwise pass the share before the first refusal is known. A script that works needs no admission.
func (a *Account) Admit(scripts []Script, bytes int) bool {
	unproven := func(s Script) bool { return !a.byScript[s.Name].works }
	if argumentBytes(scripts, bytes) <= usualArguments || !slices.ContainsFunc(scripts, unproven) {
		return true
	}
	if a.pending > 0 && a.total.refused+a.pending >= Share {
		return false
	}
	a.pending += int64(bytes)
	return true
}

// ForgetPending ends the admissions, because a call may have been lost on its way.
func (a *Account) ForgetPending() { a.pending = 0 }
