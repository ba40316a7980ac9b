package undo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/shard"
)

// Workers consume the copies that Into has written, so a free name does not prove that a copy is still to write. The log
// shows the earlier runs. But Into is also the way out when the later log is missing, so that only yields a note.

// copiesTimeout limits the wait for a location that has stopped following its group.
const copiesTimeout = 15 * time.Second

// findCopies marks the copies that other runs have written. The guards of its view notice every later one.
func (l *logs) findCopies(ctx context.Context) (*view, error) {
	live, err := l.target.survey(ctx)
	if err != nil {
		return nil, err
	}
	clear(l.away) // it ends with the selection, so it does not tell of later moves
	holders := l.holders(live)
	var missing []error
	for _, id := range holders {
		missing = append(missing, l.findCopiesIn(ctx, id, live))
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
	for _, reason := range append(missing, l.checkUnreadCopies(holders)) {
		if err := l.noteIncomplete(reason); err != nil {
			return nil, err
		}
	}
	if l.lacksCopies { // the wait for the log has aged the survey
		live, err = l.target.survey(ctx)
	}
	if err != nil {
		return nil, err
	}
	v := &view{survey: live, seen: map[shard.GroupID]uint64{}}
	for _, g := range live.groups {
		v.seen[g.id] = g.applied
	}
	return v, nil
}

// noteIncomplete tells of a part of the later log that is missing. It fails if the plan is shown without that. reason may be nil.
func (l *logs) noteIncomplete(reason error) error {
	switch {
	case reason == nil:
	case !l.plan.shown:
		l.lacksCopies = true
		l.plan.note(Note, "if this undo has run before, the copies that clients have consumed since may return again, because the later log is incomplete: %v", reason)
	case !l.lacksCopies:
		return fmt.Errorf("the log does not show whether another undo has written the copies meanwhile: %w", reason)
	}
	return nil
}

// findCopiesIn reads as much of the log of one group as it can. Its error tells what is missing.
func (l *logs) findCopiesIn(ctx context.Context, id shard.GroupID, live *survey) (gap error) {
	if r := l.copyReaders[id]; r != nil {
		return l.readCopies(ctx, r, id, live.group(id))
	}
	g, err := l.presentHistory(ctx, id, live)
	if err != nil {
		return err
	}
	from := l.plan.selection
	if l.selectedFrom[id] != g {
		from = &history.Selection{Since: l.plan.writes.earliest.Add(-clockSkew)}
		if !g.Covers(&history.Selection{Since: l.plan.writes.earliest}) {
			gap = fmt.Errorf("the selection begins before %s", l.visible(g))
		}
	}
	r, err := g.Begin(ctx, from)
	for r != nil && err == nil {
		l.copyReaders[id] = r
		err = l.readCopies(ctx, r, id, live.group(id))
		if !errors.Is(err, history.ErrGap) {
			break
		}
		gap = err
		r, err = r.AfterGap(ctx)
	}
	if err != nil {
		return err
	}
	return gap
}

// readCopies reads up to the present, or to a gap.
func (l *logs) readCopies(ctx context.Context, r *history.Reader, id shard.GroupID, running *liveGroup) error {
	visit := func(w *history.Write) error {
		l.plan.visitCopies(&visit{Write: w, group: id, mark: w.Mark()})
		return nil
	}
	stop := l.owners.follow(r)
	defer stop()
	for advanced := time.Now(); ; {
		before := r.Last().Slot
		err := r.Read(ctx, visit)
		if err != nil || lag(r, running) == "" {
			return err
		}
		if r.Last().Slot > before {
			advanced = time.Now()
		} else if time.Since(advanced) > min(copiesTimeout, l.target.timeout/2) {
			return fmt.Errorf("%s: %s", l.source.Location, lag(r, running))
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

// visitCopies records the copies that a write of an undo has made, or taken back.
func (p *plan) visitCopies(v *visit) {
	if v.mark.Kind != "" || len(p.drafts) > 0 {
		p.drafts.note(v.Write)
	}
	p.noteReturns(v, v.mark)
	if v.mark.Kind == "" {
		return
	}
	for c := range v.Changes() {
		e := p.keys[c.DB][string(c.Key)]
		switch {
		case e == nil:
		case v.mark.Lists(undomark.Into, e.first.Slot):
			e.earlier.last = later(e.earlier.last, v.eventOf(c.Key))
		case e.earlier.last != nil && v.undoes(e.earlier.last.Position.String()):
			e.earlier.revoked = later(e.earlier.revoked, v.eventOf(c.Key))
		}
	}
}
