package drive

import "bytes"

// Spoil makes each sector unreadable in which a copy of content begins, and returns their number. It finds a
// place in a file without knowing the file system. A copy that crosses a border of 4 KiB is not found.
func (d *Drive) Spoil(content []byte) (spoiled int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for n, b := range d.visible {
		if at := bytes.Index(b[:], content); at >= 0 {
			d.bad[(n*blockSize+int64(at))/SectorSize] = true
			spoiled++
		}
	}
	return spoiled
}

// Repair makes all sectors readable again. It returns the number of reads that have failed since the last repair.
func (d *Drive) Repair() (failedReads int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.bad)
	failedReads = d.failedReads
	d.failedReads = 0
	return failedReads
}

func (d *Drive) touchesBadSector(offset int64, length int) bool {
	for n := range d.bad {
		if n*SectorSize < offset+int64(length) && offset < (n+1)*SectorSize {
			return true
		}
	}
	return false
}

// remap replaces the bad sectors that a write covers completely, as a real drive does with its spare ones.
func (d *Drive) remap(offset int64, length int) {
	for n := range d.bad {
		if offset <= n*SectorSize && (n+1)*SectorSize <= offset+int64(length) {
			delete(d.bad, n)
		}
	}
}
