package conn

// A write that has arrived takes two more copies on its way through the log. So while the input of all clients exceeds a share of the
// memory, large writes pass a gate, in the order of their arrival. Only complete writes wait there, so a slow sender delays nobody.

const (
	// gateShare is the divisor of --max-memory for the commands behind a gate, which get at least leastGated bytes.
	gateShare, leastGated = 32, 4 << 20
	// placeBytes is the unit in which they take that memory.
	placeBytes = 16 << 10
)

// gate bounds the bytes of the commands under way. Any goroutine may use it.
type gate struct {
	first  chan struct{} // holds an element while a client takes its places; the others wait in order
	places chan struct{} // holds an element for each one that is taken
}

func newGate(maxMemory int64) gate {
	return gate{first: make(chan struct{}, 1), places: make(chan struct{}, max(maxMemory/gateShare, leastGated)/placeBytes)}
}

// size returns the bytes of all places.
func (g *gate) size() int64 { return int64(cap(g.places)) * placeBytes }

// placesFor returns the places that some bytes take. A command that exceeds all of them goes alone.
func (g *gate) placesFor(bytes int64) int { return int(min(bytes/placeBytes+1, int64(cap(g.places)))) }

// enter waits for the places of some bytes, and returns their number.
func (g *gate) enter(bytes int64) (places int) {
	g.first <- struct{}{}
	return g.take(g.placesFor(bytes))
}

// tryEnter is enter if that need not wait. Otherwise it returns 0.
func (g *gate) tryEnter(bytes int64) (places int) {
	select {
	case g.first <- struct{}{}:
	default:
		return 0
	}
	places = g.placesFor(bytes)
	if len(g.places)+places > cap(g.places) {
		places = 0
	}
	return g.take(places)
}

// take gives the first client its places, and lets the next one be the first.
func (g *gate) take(places int) int {
	for range places {
		g.places <- struct{}{}
	}
	<-g.first
	return places
}

// full reports whether all places are taken, as they are while a client waits.
func (g *gate) full() bool { return len(g.places) == cap(g.places) }

// copies returns the memory that the writes behind the gate take beside their input.
func (g *gate) copies() int64 { return 2 * int64(len(g.places)) * placeBytes }

func (g *gate) leave(places int) {
	for range places {
		<-g.places
	}
}

// Crowded reports whether the present command must pass the gate, if it writes.
func (in *Input) Crowded() bool {
	held := in.held.Load()
	return held > largeCommand && in.pool.partial.total.Load()-held > in.pool.gate.size()
}

// EnterGate waits until the present command may run. The client keeps its turn meanwhile, so that no further input piles up. It leaves
// the gate at [Input.Release], or as soon as it does not read its replies.
func (in *Input) EnterGate() {
	in.places = in.pool.gate.enter(in.held.Load())
	if !in.Large() {
		in.EndTurn()
	}
}

func (in *Input) leaveGate() {
	if in.places > 0 {
		in.pool.gate.leave(in.places)
		in.places = 0
	}
}
