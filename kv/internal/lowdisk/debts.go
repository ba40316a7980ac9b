package lowdisk

import (
	"cmp"
	"slices"
	"time"
)

// A worker whose database is down fetches the same jobs again and again, exactly as a client that circles for ever. A refusal stops
// both, so it comes as late as possible. The waste of a write that frees nothing is a *debt*, which progress on the keys of that
// write repays. Debts may take half of the free space, and the other half is for draining.
//
//  1. No source is refused before the disk has really lost half of its space. Snapshots often free the log as fast as it grows.
//  2. A spent source lives on the credit that progress gives it.
//  3. A worker needs a job before it can make progress. So a spent source gets a single write now and then, ever more rarely.

const (
	// maxDebts bounds the table, so that the floors of its sources add up to one allowance.
	maxDebts = Size / floor
	// repaidWrites is the multiple of its own size that a write with progress repays. A worker may claim a job, and renew that claim.
	repaidWrites = 3
	// The pause between the probes of a spent source is the time of its refusal by this divisor, and at least leastPause.
	// That makes 150 probes in the first day, and 60 more in a month.
	pauseShare, leastPause = 16, time.Second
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
	credit   int64 // the bytes that it may waste although it is spent

	refusedAt, probeAt time.Duration // the log time of its first refusal since any progress, and of its next probe; 0: none
}

// Debts has the waste of the writes that free nothing, since a disk became low. The zero value has none.
type Debts struct {
	list   []*debt
	trails trails

	free, mostFree int64 // bytes that the log may take: now, and at best since the oldest debt
}

// Measure takes the bytes that the log may still take.
func (ds *Debts) Measure(free int64) {
	ds.free = free
	if len(ds.list) == 0 || free > ds.mostFree {
		ds.mostFree = free
	}
}

func (ds *Debts) hasLostHalf() bool { return ds.free < ds.mostFree/2 }

// share returns the bytes that each source may waste, however much the others have.
func (ds *Debts) share() int64 { return max(ds.free/int64(2*len(ds.list)), floor) }

// own returns the debt of a source, or nil.
func (ds *Debts) own(of Debtor) *debt {
	return ds.find(func(d *debt) bool { return !d.isPooled && d.Words == of.Words && d.Name == of.Name })
}

// pooled returns the debt of all other calls with a name, or nil. The empty name stands for the names that the table cannot hold.
func (ds *Debts) pooled(name string) *debt {
	return ds.find(func(d *debt) bool { return d.isPooled && d.Name == name })
}

func (ds *Debts) find(matches func(*debt) bool) *debt {
	if i := slices.IndexFunc(ds.list, matches); i >= 0 {
		return ds.list[i]
	}
	return nil
}

// of returns the debt by which a source is judged, or nil.
func (ds *Debts) of(from Debtor) *debt {
	d := cmp.Or(ds.own(from), ds.pooled(from.Name))
	if d == nil && from.Unknown {
		return ds.pooled("")
	}
	return d
}

func (ds *Debts) bars(d *debt) bool {
	return d != nil && d.isSpent && d.credit <= 0 && ds.hasLostHalf()
}

// BarsAny reports whether [Debts.Bars] can be true.
func (ds *Debts) BarsAny() bool { return slices.ContainsFunc(ds.list, ds.bars) }

// Bars reports whether the writes of a source must stay out of the log, unless they drain or are probes.
func (ds *Debts) Bars(from Debtor) bool { return ds.bars(ds.of(from)) }

// IsSpent reports whether a source has been spent, and still has a debt.
func (ds *Debts) IsSpent(from Debtor) bool {
	d := ds.of(from)
	return d != nil && d.isSpent
}

// TakeProbe uses the next probe of a barred source. It returns false if none is due. now is the log time.
func (ds *Debts) TakeProbe(from Debtor, now time.Duration) bool {
	d := ds.of(from)
	if now < d.probeAt {
		return false
	}
	isFirstRefusal := d.probeAt == 0
	if isFirstRefusal {
		d.refusedAt = now
	}
	d.probeAt = now + max((now-d.refusedAt)/pauseShare, leastPause)
	return !isFirstRefusal
}

// Charge counts a logged write that has freed nothing.
func (ds *Debts) Charge(from Debtor, bytes int) {
	if ds.Bars(from) { // it is a probe, was under way, or has come from a member that does not refuse it
		return
	}
	d := ds.own(from)
	if d == nil {
		ds.poolSmallest()
		d = &debt{Debtor: from}
		ds.list = append(ds.list, d)
	}
	ds.raise(d, int64(bytes)+framingBytes)
}

// raise adds to a debt. That spends it once it exceeds its share, and all debts exceed the free space.
func (ds *Debts) raise(d *debt, bytes int64) {
	d.bytes += bytes
	if d.isSpent {
		d.credit = max(d.credit-bytes, 0)
		return
	}
	var owed int64
	for _, other := range ds.list {
		owed += other.bytes
	}
	d.isSpent = ds.hasLostHalf() && owed >= ds.free && d.bytes >= ds.share()
}

// poolSmallest frees a place in a full table. So a client whose arguments always differ is one source too.
func (ds *Debts) poolSmallest() {
	var smallest *debt
	own := 0
	for _, d := range ds.list {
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
	if ds.pooled(name) == nil && len(ds.list)-own >= maxDebts {
		name = ""
	}
	pool := ds.pooled(name)
	if pool == nil {
		pool = &debt{Debtor: Debtor{Name: name}, isPooled: true}
		ds.list = append(ds.list, pool)
	}
	ds.list = slices.DeleteFunc(ds.list, func(d *debt) bool { return d == smallest })
	ds.raise(pool, smallest.bytes)
}

// repay divides the progress of a write among the debts on the keys that it has changed. It does so again among those without keys,
// which may be many.
func (ds *Debts) repay(changed []Key, bytes int) {
	isChanged := func(key Key) bool { return slices.Contains(changed, key) }
	ds.divide(bytes, func(d *debt) bool { return slices.ContainsFunc(d.Keys, isChanged) })
	ds.divide(bytes, func(d *debt) bool { return len(d.Keys) == 0 })
}

func (ds *Debts) divide(bytes int, concerns func(*debt) bool) {
	var concerned []*debt
	for _, d := range ds.list {
		if concerns(d) {
			concerned = append(concerned, d)
		}
	}
	for _, d := range concerned {
		repaid := repaidWrites * (int64(bytes) + framingBytes) / int64(len(concerned))
		d.bytes -= repaid
		if d.isSpent {
			d.credit = min(d.credit+repaid, ds.share())
			d.probeAt = 0
		}
	}
	ds.list = slices.DeleteFunc(ds.list, func(d *debt) bool { return d.bytes <= 0 })
}
