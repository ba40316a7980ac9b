package reserve

// fit finds the largest state that the heap has room for. The state counts logical bytes, and some data takes a fifth
// more than that, or worse. Such data would eat the reserve, and then end all members at once. So each member measures
// its data, and reports a lower limit if it must.
//
// A measurement only ends the growth. It never falls below the present data, so it refuses no overwrite.
//
// It cannot end the growth of a large shard that arrives, because nobody serves that shard until it is whole. A lower limit would
// end up below the data, and the group would refuse all writes. The chunks of the move also inflate the heap. So the limit
// then falls only for a heap that is really tight, and the first measurement after the arrival lowers it further.
type fit struct {
	room int64 // 0: not known
	last int64 // the previous measurement without old values; 0: none
}

const (
	// keptShare is the divisor of --max-memory for the part of the heap that the data must leave free.
	keptShare = 8
	// For a room below half of --max-memory, a smaller part is enough.
	tightKeptShare = 16
	// stepShare is the divisor of --max-memory for the least change of the room.
	stepShare = 64
	// otherBytes is the part of the live heap that does not grow with the data.
	otherBytes = 32 << 20
)

// measure takes the bytes of a collection. held means that live may include many old values.
func (f *fit) measure(limit int64, facts Facts, live, capacity int64, held bool) {
	data, present := facts.Data, max(facts.Data, facts.Resident)
	if data < limit/keptShare {
		*f = fit{}
		return
	}
	perByte := max(float64(live-otherBytes)/float64(data), 1)
	leaving := func(free int64) int64 { return max(data+int64(float64(capacity-free-live)/perByte), 1) }
	room, step := leaving(limit/keptShare), limit/stepShare
	if room < limit/2 {
		room = max(room, min(leaving(limit/tightKeptShare), limit/2))
	}
	if f.room != 0 && room > f.room+2*step {
		f.room = room
	}
	if held {
		return
	}
	lower := max(room, f.last, present+present/stepShare) // one collection may meet a large command
	if facts.Partial > step {
		lower = max(lower, leaving(limit/tightKeptShare))
	}
	if f.last != 0 && (f.room == 0 || lower < f.room-step) {
		f.room = lower
	}
	f.last = room
}
