package valuefile

import (
	"runtime"
	"slices"
	"sync"
	"weak"

	"diskv/internal/state/cold"
)

// loans knows which files a view may still read. A removed file keeps its space while it is open, and a full disk takes no write until
// it has that space back. So a file that is no longer needed is closed when the last view that has seen it ends its loan.
//
// Some views have no last reader. Their files stay open until the garbage collector finds that nothing refers to them.
type loans struct {
	last        uint64   // loans have ascending numbers
	open        []uint64 // ascending
	retired     []retired
	collectedAt int64 // bytes of the retired files at the last garbage collection, unless they have shrunk since
}

// retired is a file that is no longer needed, and that the loans in (since, until] cover.
type retired struct {
	file         weak.Pointer[file]
	info         cold.FileInfo
	since, until uint64
	byName       bool // it has no descriptor, so its name must stay
}

func (l *loans) retire(f *file) {
	l.retired = append(l.retired, retired{weak.Make(f), f.info, f.since, l.last, !f.isOpen()})
}

func (l *loans) cover(r *retired) bool {
	i, _ := slices.BinarySearch(l.open, r.since+1)
	return i < len(l.open) && l.open[i] <= r.until
}

// takeUnread forgets the files that no view can read, and returns those that are not closed yet.
func (l *loans) takeUnread() (unread []*file) {
	l.retired = slices.DeleteFunc(l.retired, func(r retired) bool {
		f := r.file.Value()
		if f != nil && l.cover(&r) {
			return false
		}
		if f != nil {
			unread = append(unread, f)
		}
		return true
	})
	return unread
}

func (l *loans) needsName(id cold.FileID) bool {
	return slices.ContainsFunc(l.retired, func(r retired) bool { return r.byName && r.info.ID == id })
}

// Lend implements [cold.Lender].
func (d *Disk) Lend() (end func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.loans.last++
	number := d.loans.last
	d.loans.open = append(d.loans.open, number)
	return sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.loans.open = slices.DeleteFunc(d.loans.open, func(n uint64) bool { return n == number })
	})
}

// closeUnread closes the files that no view reads any more, and reports whether there were any.
func (d *Disk) closeUnread() bool {
	d.mu.Lock()
	before := len(d.loans.retired)
	unread := d.loans.takeUnread()
	ended := len(d.loans.retired) < before
	d.forgetOldLoans()
	d.mu.Unlock()
	for _, f := range unread {
		_ = f.descriptor.Load().Close()
	}
	return ended
}

// forgetOldLoans drops the loans that cover no file, so that those without an end do not pile up. The caller holds mu.
func (d *Disk) forgetOldLoans() {
	oldest := d.loans.last
	for _, f := range d.needed {
		oldest = min(oldest, f.since)
	}
	for _, r := range d.loans.retired {
		oldest = min(oldest, r.since)
	}
	d.loans.open = slices.DeleteFunc(d.loans.open, func(n uint64) bool { return n <= oldest })
}

// CloseUnread closes the files whose last loan has ended. It reports whether a sweep may now remove some. Closing a removed
// file may wait for the disk, so the end of a loan leaves that to a regular call.
func (d *Disk) CloseUnread() (sweepDue bool) {
	d.mu.Lock()
	waiting := len(d.loans.retired) > 0
	d.mu.Unlock()
	if !waiting {
		return false
	}
	return d.closeUnread()
}

// collectBytes is the size of lent files that is worth a garbage collection. An idle process would otherwise keep them for minutes.
const collectBytes = 16 << 20

// collectForgotten frees the files of views that are gone without ending their loans.
func (d *Disk) collectForgotten() {
	d.mu.Lock()
	due := d.loans.collectionDue()
	d.mu.Unlock()
	if due {
		runtime.GC()
	}
	d.closeUnread()
}

// collectionDue reports whether a garbage collection may free much. Those during a long backup free nothing, so they get rarer.
func (l *loans) collectionDue() bool {
	var lent int64
	for _, r := range l.retired {
		lent += r.info.Size
	}
	if lent < l.collectedAt {
		l.collectedAt = 0
	}
	if lent < max(collectBytes, 2*l.collectedAt) {
		return false
	}
	l.collectedAt = lent
	return true
}
