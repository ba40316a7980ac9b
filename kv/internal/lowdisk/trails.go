package lowdisk

// A job moves a few times and then stays, however late its queue has filled. A client that circles moves the same bytes for ever.
// So the bytes of each key have a *wear*: the number of their moves since the disk became low.
// A key gives away its most worn bytes first, so a circle through a long queue shows at once.

const (
	// worn is the wear from which on a move is waste. A job that is set aside and replayed twice stays below it.
	worn = 8
	// maxTrails bounds the table. A full one begins again, which gives each circle a few more rounds.
	maxTrails = 1 << 13
)

// trail is the past of a key. The table omits the zero value and absent keys.
type trail struct {
	byWear  [worn]int64 // bytes with the wear 1, 2 and so on. All others are fresh.
	relays  bool        // its bytes have moved on to other keys, or it was made of worn ones
	rewinds int         // of a stream
}

// isReplayed reports whether the deliveries and acknowledgements of a stream may repeat earlier ones. An operator may rewind it once.
func (t *trail) isReplayed() bool { return t.rewinds > 1 }

// take removes some bytes. It returns the highest wear among them, and whether some were fresh.
func (t *trail) take(bytes int64) (wear int, someFresh bool) {
	for i := worn - 1; i >= 0; i-- {
		taken := min(bytes, t.byWear[i])
		if taken > 0 {
			wear = max(wear, i+1)
		}
		t.byWear[i] -= taken
		bytes -= taken
	}
	return wear, bytes > 0
}

// put adds some bytes.
func (t *trail) put(bytes int64, wear int) {
	if wear > 0 {
		t.byWear[min(wear, worn)-1] += bytes
	}
}

// trails has the past of all keys.
type trails map[Key]trail

// store records the past of a key after a change.
func (ts *trails) store(c Change, t trail) {
	if c.After == 0 || t == (trail{}) {
		delete(*ts, c.Key)
		return
	}
	if _, isListed := (*ts)[c.Key]; *ts == nil || !isListed && len(*ts) >= maxTrails {
		*ts = trails{}
	}
	(*ts)[c.Key] = t
}
