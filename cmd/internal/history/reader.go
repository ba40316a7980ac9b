package history

import (
	"cmp"
	"context"
	"errors"
	"time"

	"diskv/kv"
)

// Stop ends a replay early, without an error.
var Stop = errors.New("stop the replay") //nolint:errname,revive,staticcheck // like fs.SkipAll

// Reader replays the log of a group from a snapshot on.
type Reader struct {
	group *Group
	state replay
	// Step is called between the slots that Read applies. It may be nil, and may return [Stop].
	Step func() error

	entry entry
	visit func(*Write) error
	err   error // the first one of visit
	// drops has the last write of each slot that has dropped an index, because later slots may delete its keys.
	drops map[uint64]author
}

func newReader(g *Group, state replay) *Reader {
	r := &Reader{group: g, state: state, drops: map[uint64]author{}}
	state.store().Trace(r.take)
	return r
}

// Last returns the last slot that was read.
func (r *Reader) Last() Point { return r.state.last() }

// Store returns the present state, which the caller must only read.
func (r *Reader) Store() *kv.Store { return r.state.store() }

func (r *Reader) stopped() bool { return errors.Is(r.err, Stop) }

// Read visits the writes up to the present end of the location. A further call continues from there, unless visit
// has returned an error. At a gap the error matches [ErrGap].
func (r *Reader) Read(ctx context.Context, visit func(*Write) error) error {
	r.visit = visit
	err := r.state.advance(ctx, func(e entry) error {
		r.entry = e
		if r.Step != nil && r.err == nil {
			r.err = r.Step()
		}
		return cmp.Or(r.err, context.Cause(ctx))
	})
	if r.stopped() {
		return nil
	}
	return cmp.Or(r.err, err)
}

// AfterGap returns a reader for the next span, or nil if the location has none.
func (r *Reader) AfterGap(ctx context.Context) (*Reader, error) {
	for _, span := range r.group.Spans {
		if span.From.Slot > r.Last().Slot+1 {
			return r.group.begin(ctx, new(Selection), span)
		}
	}
	return nil, nil
}

// FollowUnchanged makes Read also report the keys that a write has left as they were. See [kv.Store.TraceUnchanged].
func (r *Reader) FollowUnchanged(visit func(*Write)) {
	r.Store().TraceUnchanged(func(e *kv.Effect) {
		if r.err == nil {
			visit(new(r.writeOf(e)))
		}
	})
}

// writeOf describes an effect of the present slot.
func (r *Reader) writeOf(e *kv.Effect) Write {
	w := Write{
		Position: Position{e.Slot, e.N}, Group: r.group, Time: r.entry.date.Truncate(time.Millisecond), Cause: e.Cause, Unconfirmed: r.entry.unconfirmed,
		Indexes: e.Indexes, Libraries: e.Libraries, Others: e.Others, effect: e, stepping: r.Store().IndexStepDue(),
	}
	w.author = authorOf(w.Position, w.Time, e.Command)
	return w
}

// take passes an effect on.
func (r *Reader) take(e *kv.Effect) {
	if r.err != nil {
		return
	}
	w := r.writeOf(e)
	if e.Cause == IndexDrop {
		w.Origin = Position{Slot: e.DropSlot} // of a command before the snapshot
		if known, ok := r.drops[e.DropSlot]; ok {
			w.author = known
		}
	}
	if len(e.Indexes) > 0 && e.Indexes[0].After == nil {
		r.drops[e.Slot] = w.clone()
	}
	r.err = r.visit(&w)
}
