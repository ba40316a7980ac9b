package node

import (
	"math"

	"diskv/internal/state/cold"
)

// headroom watches the disk between two regular measurements. Small commands can change gigabytes of values within a second, and so
// take a disk from above --min-free-bytes to full. When these values may have made the disk low, it asks for an early measurement.
// If that takes too long, the member goes by an estimate. Only the loop may call its methods.
type headroom struct {
	due chan struct{} // has an element when a measurement is wanted

	// In bytes. The limits are totals of [cold.Turnover].
	free, spilled     int64 // at the last measurement
	askAt, estimateAt int64
}

func newHeadroom() headroom {
	return headroom{due: make(chan struct{}, 1), askAt: math.MaxInt64, estimateAt: math.MaxInt64}
}

// measured takes the free bytes of the disk, and those below which it is low. values may be nil.
func (h *headroom) measured(values cold.Machine, free, least int64) {
	h.askAt = math.MaxInt64
	h.estimateAt = math.MaxInt64
	if values == nil || free < least {
		return
	}
	turnover := values.Turnover()
	h.free = free
	h.spilled = turnover.Spilled
	h.askAt = turnover.Total() + max(free-least, least/8)
	h.estimateAt = h.askAt + least/8
}

// follow may ask for a measurement. It returns an estimate of the free bytes once that is overdue, and otherwise 0. values may be nil.
func (h *headroom) follow(values cold.Machine) (estimate int64) {
	if values == nil {
		return 0
	}
	turnover := values.Turnover()
	if turnover.Total() >= h.askAt {
		h.askAt = math.MaxInt64
		h.ask()
	}
	if turnover.Total() < h.estimateAt {
		return 0
	}
	return max(h.free-(turnover.Spilled-h.spilled), 1)
}

// ask asks for a measurement. It never blocks.
func (h *headroom) ask() {
	select {
	case h.due <- struct{}{}:
	default:
	}
}
