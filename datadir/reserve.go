package datadir

import (
	"crypto/rand"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"diskv/internal/state/diskspace"
	"diskv/internal/sys/iolock"
	"diskv/internal/sys/vfs"
)

// A start after a crash rewrites the last segment of the log, and a client can only free a full disk by logging deletions. Both need
// space, which another program or earlier deletions may have taken. So the file RESERVE occupies it, and each start removes that file.
// It has two parts:
//
//   - The base is for the next start, and a running member never gives it up. Half of it is enough for the start itself, so a member that
//     has started on a full disk takes only that half back, and leaves the rest to deletions.
//   - The cushion exists while the disk would be low without it, and goes before the disk is so full that workers would be refused.
//
// A copy from the group may borrow both if it fits only then, because the member would otherwise give up its data. The copy
// leaves the space of a start free. A tiny directory on a roomy disk has no reserve, because the lab limits its size.

const (
	// A start needs a segment of the log and one more batch, but gets at most this share of --min-free-bytes.
	mostForStart, startShare = 4 << 20, 4
	// mostForLog bounds the space that other files leave to the log, so that a huge --min-free-bytes refuses no copy that fits.
	mostForLog = 256 << 20
	// cushionShare is the divisor of --min-free-bytes for the size of the cushion.
	cushionShare = 16
	// mostCushion bounds it, because neither a measurement of the disk nor a stop can pass its writing.
	mostCushion = 64 << 20
	// leastReserve is the smallest useful size of a part, and of a directory that gets one.
	leastReserve = 1 << 20
	// tightDisk is the free space below which a start takes the base before the member measures its disk.
	tightDisk = 16 * mostForStart
)

// reserve has the sizes of the parts in bytes.
type reserve struct{ base, cushion int64 }

func (r reserve) bytes() int64 { return r.base + r.cushion }

// reserveFile is the state of RESERVE.
type reserveFile struct {
	mu    iolock.Mutex
	parts reserve
	// lentUntil is the end of a loan to a copy, in ns since the Unix epoch. Each chunk extends it.
	lentUntil atomic.Int64
}

// loanTime outlasts the pause between two attempts of a copy.
const loanTime = 10 * time.Second

func (f *reserveFile) isLent() bool { return time.Now().UnixNano() < f.lentUntil.Load() }

func (f *reserveFile) extendLoan() { f.lentUntil.Store(time.Now().Add(loanTime).UnixNano()) }

// next returns the parts for some free bytes beside the present ones. least is --min-free-bytes, and data the size of the directory.
func (r reserve) next(free, least, data int64) reserve {
	start, cushion := min(mostForStart, least/startShare), min(mostCushion, least/cushionShare)
	room, before := free+r.base, r.base
	switch {
	case start < leastReserve:
	case free >= least && data < leastReserve/2:
		r.base = 0
	case free >= least && data < leastReserve:
	case room >= 4*start:
		r.base = 2 * start
	default:
		r.base = max(r.base, min(start, room-diskspace.ForFlush(least)))
	}
	free -= r.base - before
	switch {
	case cushion < leastReserve:
	case r.cushion == 0 && free < least && free >= 3*cushion:
		r.cushion = cushion
	case free < cushion/2*3 || free+r.cushion >= least:
		r.cushion = 0
	}
	return r
}

// logSpare returns the free space that snapshots and value files leave to the log. It is enough for a segment, if --min-free-bytes allows.
func (d *Dir) logSpare() int64 {
	return max(min(d.o.MinFreeBytes/64, mostForLog), min(d.o.MinFreeBytes/8, mostForStart))
}

// Free returns the free space on the directory's disk in bytes.
func (d *Dir) Free() (int64, error) { return d.fs.FreeBytes(d.o.Path) }

// KeepReserve maintains RESERVE for the given free space in bytes. A start removes that file, so that a member with a full disk
// can run and log deletions.
func (d *Dir) KeepReserve(free int64) error {
	d.reserve.mu.Lock()
	defer d.reserve.mu.Unlock()
	if d.reserve.isLent() {
		return nil
	}
	data := d.values.newestBytes()
	if data < leastReserve && d.o.MinFreeBytes >= startShare*leastReserve {
		data += d.bytesBelow(d.LogPath())
	}
	return d.resizeReserve(d.reserve.parts.next(free, d.o.MinFreeBytes, data), free)
}

// cushionBytes returns the part of the reserve that goes when the disk is no longer low.
func (d *Dir) cushionBytes() int64 {
	d.reserve.mu.Lock()
	defer d.reserve.mu.Unlock()
	return d.reserve.parts.cushion
}

// lendReserve frees the reserve for a copy, if that gives it the bytes which it lacks.
func (d *Dir) lendReserve(lacking int64) (lent bool) {
	d.reserve.mu.Lock()
	defer d.reserve.mu.Unlock()
	if lacking > d.reserve.parts.bytes() {
		return false
	}
	d.reserve.extendLoan()
	err := d.releaseReserve()
	return err == nil
}

// reserveEarly ends a start. On a tight disk the group must not count on space that the reserve is about to take.
func (d *Dir) reserveEarly() {
	if free, err := d.Free(); err == nil && free < tightDisk {
		_ = d.KeepReserve(free) // the next call reports a lasting error
	}
}

// resizeReserve changes the file. free is the measurement from which its next parts follow.
func (d *Dir) resizeReserve(next reserve, free int64) error {
	from, to := d.reserve.parts.bytes(), next.bytes()
	if from == to {
		return nil
	}
	if to == 0 {
		return d.releaseReserve()
	}
	f, err := d.fs.OpenFile(d.reservePath(), os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	planned := free - (to - from)
	err = d.fillRandomly(f, from, to, planned/2)
	if err != nil {
		next = d.reserve.parts
	}
	d.reserve.parts = next
	err = errors.Join(err, f.Truncate(next.bytes()))
	return errors.Join(err, f.Close())
}

var errDiskFills = errors.New("the disk has lost much free space since its measurement")

// fillRandomly writes a range of a file. Zeros would take no space under compression. It fails before it leaves less than
// some free bytes, because another program may fill the disk meanwhile.
func (d *Dir) fillRandomly(f vfs.File, from, to, leave int64) error {
	piece := make([]byte, leastReserve)
	for at := from; at < to; at += leastReserve {
		size := min(to-at, leastReserve)
		if free, err := d.Free(); err == nil && free-size < leave {
			return errDiskFills
		}
		_, _ = rand.Read(piece) // never fails
		if _, err := f.WriteAt(piece[:size], at); err != nil {
			return err
		}
	}
	return nil
}

func (d *Dir) releaseReserve() error {
	d.reserve.parts = reserve{}
	return vfs.RemoveAll(d.fs, d.reservePath())
}
