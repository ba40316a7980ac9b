package conn

// A write that has arrived takes two more copies on its way through the log. So while the input of all clients exceeds a share of the
// memory, larger writes pass a gate, in the order of their arrival. Only complete writes wait there, so a slow sender delays nobody.

const (
	// gateShare is the divisor of --max-memory for the writes behind the gate, which get at least leastGated bytes.
	gateShare, leastGated = 32, 4 << 20
	// gatePlaces is the number of parts in which writes take that memory.
	gatePlaces = 256
)

// gate bounds the bytes of the writes under way. Any goroutine may use it.
type gate struct {
	bytes  int64
	first  chan struct{} // holds an element while a client takes its places; the others wait in order
	places chan struct{} // holds an element for each one that is taken
}

func newGate(maxMemory int64) gate {
	return gate{bytes: max(maxMemory/gateShare, leastGated), first: make(chan struct{}, 1), places: make(chan struct{}, gatePlaces)}
}

// enter waits for the places of some bytes, and returns their number. A write that exceeds all of them goes alone.
func (g *gate) enter(bytes int64) (places int) {
	places = int(min(bytes/(g.bytes/gatePlaces)+1, gatePlaces))
	g.first <- struct{}{}
	for range places {
		g.places <- struct{}{}
	}
	<-g.first
	return places
}

// copies returns the memory that the writes behind the gate take beside their input.
func (g *gate) copies() int64 { return 2 * int64(len(g.places)) * (g.bytes / gatePlaces) }

func (g *gate) leave(places int) {
	for range places {
		<-g.places
	}
}

// Crowded reports whether the present command must pass the gate, if it writes.
func (in *Input) Crowded() bool {
	held := in.held.Load()
	return held > countedCommand && in.pool.partial.total.Load()-held > in.pool.gate.bytes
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
