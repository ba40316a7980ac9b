package transport

import (
	"fmt"
	"sync/atomic"
)

// MaxPlaces is the number of indexes in a group.
const MaxPlaces = 7

// Place describes the machine that has an index.
type Place struct {
	Address string // empty: the place is vacant, or its address is unknown
	Detour  string // a second address, for when the first one fails; usually empty
	// Since rises whenever the place loses its machine. It is 0 for a founder. A process with a
	// lower number is retired.
	Since uint32
}

// traffic belongs to an index, and outlasts its machines.
type traffic struct {
	kick     chan struct{} // signals that the peer has just dialled us and is reachable; capacity 1
	news     chan struct{} // signals a restart of the peer, a hint, or a change of the addresses to announce; capacity 1
	sent     atomic.Uint64
	received atomic.Uint64
	lost     atomic.Uint64

	bootID     uint64       // of the process that was accepted last; only the current receiver uses it
	lastRead   atomic.Int64 // [Transport.clock] at the last bytes from that process
	formerRead atomic.Int64 // the same for the process before it; a connection that is older leads to that one
}

// SetPlaces replaces the places by index. The entry of Self has the Since that this process claims.
// A changed place loses its queue and the connections of its former machine. Later payloads go to the
// new address.
func (t *Transport) SetPlaces(places [MaxPlaces]Place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.places
	t.places = places
	newClaim := before[t.o.Self].Since != places[t.o.Self].Since
	for i, place := range places {
		changed := place != before[i]
		if i == int(t.o.Self) || !changed && !newClaim {
			continue
		}
		if r := t.receivers[i]; r != nil && (r.since < place.Since || before[i].Address != "" && before[i].Address != place.Address) {
			_ = r.conn.Close() // the peer dials again, and learns whether it is retired
		}
		t.replacePeer(uint8(i))
	}
}

// replacePeer ends the stream to an index, and begins one to its present address. The caller holds mu.
func (t *Transport) replacePeer(index uint8) {
	var next *peer
	if place := t.places[index]; place.Address != "" {
		next = newPeer(t, index, place, t.places[t.o.Self].Since)
		next.queue.dropped = t.started // payloads for the previous machine, or for the vacant place
	}
	if previous := t.peers[index].Swap(next); previous != nil {
		previous.cancel()
	}
	if next != nil && t.started && !t.closed {
		t.wg.Go(next.run)
	}
}

// retirement returns the fate of the dialler of h, if it has lost its place.
func (t *Transport) retirement(h Hello) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch place := t.places[h.From]; {
	case h.Since >= place.Since:
		return ""
	case place.Address == "":
		return "removed"
	default:
		return fmt.Sprint("replaced by ", place.Address)
	}
}
