package pipeline

import "diskv/server/internal/readers"

// A rider cannot wait for memory, because the next write takes its state away. So the member bounds the riders before it submits
// them. Each needs a place, which pays for a small reply or else for a view. A part ends where its places do, and the rest
// of its pipeline takes another slot.

const (
	// placeBytes is the memory of a place. Half of it is for the reply, and half for the view.
	placeBytes = 8 << 10
	// maxPlaces bounds the places of a large member. A slot with so many riders takes far longer than its fsync.
	maxPlaces = 8 << 10
	// leastPlaces is what each part gets in any case. Like small replies, they do not count against their client.
	leastPlaces = leastBound / placeBytes
)

// riderPlaces counts the riders of a member. The event loop uses it.
type riderPlaces struct {
	limit   func() int64 // of the unsent replies, of which the places get half
	readers *readers.Pool
	taken   int // by parts without an outcome
}

// offer returns the most riders of the next part. It leaves half of the free places to other clients.
func (p *riderPlaces) offer() int {
	all := int(min(p.limit()/2/placeBytes, maxPlaces))
	return max((all-p.taken-p.readers.Riders())/2, leastPlaces)
}

// takePlaces gives each rider of a part of writes its place.
func (b *batch) takePlaces(part []request) {
	for i := 0; b.mixed && i < len(part); i++ {
		if part[i].isRider() {
			b.places++
		}
	}
	b.member.places.taken += b.places
}

// freePlaces ends the places of a finished part. Its replies count as unsent from now on, and its views in the pool of readers.
func (b *batch) freePlaces() {
	b.member.places.taken -= b.places
	b.places = 0
}
