package deletions

// A wrong LTRIM costs as much as the deletion of its key. But capping trims too, and so does a consumer that takes batches.
// Capping leaves most of the key, and a batch is like the one before it.

const (
	// usualGrowth is the factor by which a routine trim or deletion may exceed the last one of its key.
	usualGrowth = 4
	maxTrims    = 1024
)

// trim is the removal of a range of elements.
type trim struct {
	key          uint64 // a hash
	before, lost int64  // bytes
	at           Position
}

// trims has the last trim of each key. The store tells only of large ones.
type trims map[uint64]trim

// record notes the trim of a write, and returns whether it is a mass deletion.
func (ts *trims) record(at Position, e *Effect, after Size) (mass bool) {
	t := e.trim
	if t.lost == 0 {
		return false
	}
	usual := t.lost <= usualGrowth*(*ts)[t.key].lost
	if *ts == nil || len(*ts) >= maxTrims {
		*ts = trims{}
	}
	t.at = at
	(*ts)[t.key] = t
	return !usual && 2*t.lost > t.before && min(t.lost, e.Freed) >= largeBytes(after.Bytes+e.Freed)
}
