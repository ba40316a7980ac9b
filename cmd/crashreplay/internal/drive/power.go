package drive

import (
	"maps"
	"math/rand/v2"
)

// Loss says which of the writes in the cache a power cut destroys.
type Loss string

// The kinds of loss.
const (
	All         Loss = "all"
	Nothing     Loss = "nothing"
	Newest      Loss = "the newest sectors" // the drive wrote in order
	SomeWrites  Loss = "random writes"
	SomeSectors Loss = "random sectors"
)

// Losses lists all kinds of loss.
var Losses = []Loss{All, Nothing, Newest, SomeWrites, SomeSectors}

// Cut decides what the drive will hold after [Drive.PowerOn], and returns the number of writes in its cache.
//
// The kernel above the drive does not lose its power, and must still unmount. So the drive goes on serving it,
// but nothing of that lasts. The drive hangs, because a finished flush would now be a lie: call [Drive.Resume]
// once nobody can acknowledge a write any more.
func (d *Drive) Cut(loss Loss, seed uint64) (unflushed int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hung = true
	d.remains = maps.Clone(d.durable)
	for _, w := range survivors(d.cache, loss, rand.New(rand.NewPCG(seed, 0))) {
		d.remains.write(w.data, w.offset)
	}
	return len(d.cache)
}

// PowerOn returns to what the last cut has left. Without a cut it does nothing.
func (d *Drive) PowerOn() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.remains == nil {
		return
	}
	d.durable = d.remains
	d.visible = maps.Clone(d.remains)
	d.remains = nil
	d.cache = nil
}

func survivors(cache []write, loss Loss, random *rand.Rand) []write {
	switch loss {
	case Nothing:
		return cache
	case Newest:
		all := sectors(cache)
		return all[:random.IntN(len(all)+1)]
	case SomeWrites:
		return sample(cache, random)
	case SomeSectors:
		return sample(sectors(cache), random)
	}
	return nil
}

// sectors splits writes at the borders of sectors.
func sectors(writes []write) (pieces []write) {
	for _, w := range writes {
		for len(w.data) > 0 {
			n := min(len(w.data), int(SectorSize-w.offset%SectorSize))
			pieces = append(pieces, write{w.offset, w.data[:n]})
			w = write{w.offset + int64(n), w.data[n:]}
		}
	}
	return pieces
}

// sample keeps few, half or nearly all of the writes. One missing sector is harder to notice than many.
func sample(writes []write, random *rand.Rand) (kept []write) {
	percents := []int{10, 50, 90, 99}
	percent := percents[random.IntN(len(percents))]
	for _, w := range writes {
		if random.IntN(100) < percent {
			kept = append(kept, w)
		}
	}
	return kept
}
