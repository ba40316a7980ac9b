package datadir

import (
	"crypto/rand"
	"errors"

	"diskv/internal/vfs"
)

const (
	// reserveShare is the divisor of --min-free-bytes for the size of the reserve.
	reserveShare = 16
	// leastReserve is the smallest useful size of a reserve.
	leastReserve = 1 << 20
)

func (d *Dir) reserveSize() int64 { return d.o.MinFreeBytes / reserveShare }

// logSpare returns the free space that snapshots and value files leave to the log.
func (d *Dir) logSpare() int64 { return d.reserveSize() / 4 }

// Free returns the free space on the directory's disk in bytes.
func (d *Dir) Free() (int64, error) { return d.fs.FreeBytes(d.o.Path) }

// KeepReserve maintains RESERVE for the given free space in bytes. The file occupies space
// while the disk is low. A start removes it, so that a member with a full disk can run and
// log deletes. KeepReserve removes it when enough space is free again, or when the log is
// about to need the space. Only one goroutine may call it.
func (d *Dir) KeepReserve(free int64) error {
	switch size, least := d.reserveSize(), d.o.MinFreeBytes; {
	case size < leastReserve:
	case !d.reserved && free < least && free >= 2*size:
		if err := d.writeReserve(size); err != nil {
			return errors.Join(err, d.releaseReserve())
		}
		d.reserved = true
	case d.reserved && (free < size/2 || free >= least+size):
		return d.releaseReserve()
	}
	return nil
}

func (d *Dir) writeReserve(size int64) error {
	f, err := vfs.Create(d.fs, d.reservePath())
	if err != nil {
		return err
	}
	piece := make([]byte, leastReserve)
	for off := int64(0); off < size && err == nil; off += leastReserve {
		_, _ = rand.Read(piece) // never fails; zeros would take no space under compression
		_, err = f.WriteAt(piece[:min(size-off, leastReserve)], off)
	}
	return errors.Join(err, f.Close())
}

func (d *Dir) releaseReserve() error {
	d.reserved = false
	return vfs.RemoveAll(d.fs, d.reservePath())
}
