// Package drive models a disk drive with a volatile write cache.
//
// A drive confirms a write as soon as it is in its cache. Only a flush makes it durable. Software that
// forgets a flush therefore works until the power fails, and killing its process does not show the fault.
//
// The model promises no more than a real drive:
//
//   - A read sees every earlier write.
//   - A power cut keeps every write that came before a finished flush.
//   - It may keep any part of the later writes, in whole sectors.
//
// A drive can also hang in its flushes, and have bad sectors.
package drive

import (
	"errors"
	"slices"
	"sync"
)

// SectorSize is the unit that a drive writes completely or not at all.
const SectorSize = 512

// The errors of reads and writes.
var (
	ErrOutOfRange = errors.New("the request is outside the drive")
	ErrBadSector  = errors.New("a sector is unreadable")
)

// Drive is a drive in memory. Its methods are safe for concurrent use.
type Drive struct {
	size int64

	mu      sync.Mutex
	visible image   // what reads see
	durable image   // the content at the last flush
	cache   []write // the writes since then, the oldest first
	remains image   // what the power cut has left; nil while the drive has power

	hung      bool
	resumed   *sync.Cond
	countdown int           // writes and flushes until the drive hangs
	tripped   chan struct{} // closed at that moment; nil without a countdown

	bad         map[int64]bool // by the number of the sector
	failedReads int
}

type write struct {
	offset int64
	data   []byte
}

// New returns a drive of a size in bytes. It is full of old data, as a used drive is.
func New(size int64) *Drive {
	d := &Drive{size: size, visible: image{}, durable: image{}, bad: map[int64]bool{}}
	d.resumed = sync.NewCond(&d.mu)
	return d
}

// Size returns the capacity in bytes.
func (d *Drive) Size() int64 { return d.size }

func (d *Drive) contains(offset int64, length int) bool {
	return offset >= 0 && offset <= d.size-int64(length)
}

// Read fills p from an offset.
func (d *Drive) Read(p []byte, offset int64) error {
	if !d.contains(offset, len(p)) {
		return ErrOutOfRange
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.touchesBadSector(offset, len(p)) {
		d.failedReads++
		return ErrBadSector
	}
	d.visible.read(p, offset)
	return nil
}

// Write puts a copy of p into the cache.
func (d *Drive) Write(p []byte, offset int64) error {
	if !d.contains(offset, len(p)) {
		return ErrOutOfRange
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.countRequest()
	d.remap(offset, len(p))
	d.visible.write(p, offset)
	d.cache = append(d.cache, write{offset, slices.Clone(p)})
	return nil
}

// Flush makes all earlier writes durable. It waits while the drive hangs.
func (d *Drive) Flush() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.countRequest()
	for d.hung {
		d.resumed.Wait()
	}
	for _, w := range d.cache {
		d.durable.share(d.visible, w.offset, len(w.data))
	}
	d.cache = nil
}
