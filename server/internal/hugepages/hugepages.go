// Package hugepages moves the dense parts of a busy member's heap into huge pages.
//
// A lookup among millions of keys misses the TLB at each step, and so does the garbage collector. Huge pages avoid
// most of that. Redis turns them off because it forks, which diskv never does.
//
// Many systems give huge pages only to a process that asks. The usual request, MADV_HUGEPAGE, has two costs: a page fault
// may wait while the kernel compacts memory, and one used byte keeps 2 MiB resident. So a [Collapser] asks
// afterwards, on its own goroutine, and only for ranges that are resident anyway. No result depends on it.
package hugepages

import "time"

const (
	// hugeBytes is the size of a huge page, and smallBytes that of an ordinary one.
	hugeBytes, smallBytes = 2 << 20, 4 << 10
	// maxAbsent is the number of small pages that a collapse may add to the resident memory.
	maxAbsent = 8
	// A step ends after stepTime at the latest, or when it has looked at stepRanges ranges.
	stepTime, stepRanges = 50 * time.Millisecond, 512
	// timePerLookup is what huge pages may save a lookup. A collapse can hold a core for milliseconds, which would
	// be the p99 of a light load. So the walk takes only as much time as the load stands to gain.
	timePerLookup = 500 * time.Nanosecond
	// restSteps is the pause after the kernel has found no huge page, because each search compacts memory.
	restSteps = 60
)

// mapping is a range of addresses.
type mapping struct{ start, end uintptr }

// kernel has the system calls. An address stands for the range of a huge page that begins there.
type kernel interface {
	// mappings returns the anonymous memory of the process in ascending order.
	mappings() []mapping
	// absent counts the small pages that are not resident.
	absent(address uintptr) int
	// collapse makes a range one huge page, unless it is one. It returns false if none is available.
	collapse(address uintptr) (available bool)
}

// Collapser walks over the memory of the process again and again.
type Collapser struct {
	kernel  kernel        // nil: the system needs or takes no requests
	next    uintptr       // the address at which the walk goes on
	resting int           // steps
	credit  time.Duration // that the walk may take; negative after a slow collapse
}

// New returns a collapser for one goroutine.
func New() *Collapser { return &Collapser{kernel: systemKernel()} }

// Step continues the walk for a short time, which follows the number of lookups since the last step.
func (c *Collapser) Step(lookups uint64) {
	if c.kernel == nil {
		return
	}
	if c.resting > 0 {
		c.resting--
		return
	}
	c.credit = min(c.credit+time.Duration(lookups)*timePerLookup, stepTime)
	if c.credit <= 0 {
		return
	}
	deadline := time.Now().Add(c.credit)
	c.walk(deadline)
	c.credit = time.Until(deadline)
}

func (c *Collapser) walk(deadline time.Time) {
	left := stepRanges
	for _, m := range c.kernel.mappings() {
		first := (m.start + hugeBytes - 1) / hugeBytes * hugeBytes
		for at := max(first, c.next); at+hugeBytes <= m.end; at += hugeBytes {
			if left == 0 || c.resting > 0 || !time.Now().Before(deadline) {
				return
			}
			left--
			c.visit(at)
		}
	}
	c.next = 0
}

func (c *Collapser) visit(address uintptr) {
	c.next = address + hugeBytes
	if c.kernel.absent(address) > maxAbsent {
		return
	}
	available := c.kernel.collapse(address)
	if !available {
		c.resting = restSteps
	}
}
