package undo

import (
	"context"
	"slices"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// A wrong MAXLEN trims with each XADD, but only its first trim is a mass deletion. The undo of that one would look complete. So
// a merge counts the elements that writes outside its selection have trimmed since, and prints the command for them.

// namedWrites is the most writes that such a command names by their slots. For more, it has a range.
const namedWrites = 8

// triedKeys is the most keys that get such a command, because the trial of each one reads the log again.
const triedKeys = 8

// laterTrim is a trim outside the selection.
type laterTrim struct {
	moment
	elements int
	include  string // its shape, if a range skips it as work
}

// observeTrim records a change outside the selection if it is a trim. A worker that moves jobs on loses none.
func (l *lost) observeTrim(v *visit, at moment, c *history.Change, work *workFilter) error {
	if c.Deleted || c.Taken || v.mark.Kind != "" || !c.Before.Exists() || !c.Discarded && c.Before.Type() != kv.TypeStream {
		return nil
	}
	h, err := work.handlingOf(v)
	if err != nil || h.takesFrom[keyName{c.DB, string(c.Key)}] {
		return err
	}
	edit, err := editOf(c)
	if !c.Discarded && !edit.gained { // an XDEL, and no XADD with MAXLEN
		return err
	}
	n := len(edit.removed)
	if edit.vanished && slices.ContainsFunc(v.commands(), isTrim) {
		var all []uint64
		all, err = contentOnlyIn(c.Before, c.After, c.DB, c.Key)
		n = len(all)
	}
	trim := laterTrim{moment: at, elements: n}
	if h.judgment != noWork {
		trim.include = v.shape.String()
	}
	if n > 0 {
		l.trims = append(l.trims, trim)
	}
	return err
}

func isTrim(args [][]byte) bool { return hasName(args, "LTRIM") || hasName(args, "ZREMRANGE") }

// openTrims returns the later trims whose elements no undo has returned.
func (l *lost) openTrims(st *standing) []laterTrim {
	merges := slices.DeleteFunc(slices.Clone(st.steps), func(s *step) bool { return !s.isMerge() })
	return slices.DeleteFunc(slices.Clone(l.trims), func(t laterTrim) bool {
		return !st.holds(t.moment) || slices.ContainsFunc(merges, func(s *step) bool { return s.undo.Lists(undomark.Merge, t.String()) })
	})
}

// noteLaterTrims notes the elements that stay away, because a later write has trimmed them. A job queue trims its records by routine.
func (u *Undo) noteLaterTrims(e *entry, st *standing) {
	trims := e.lost.openTrims(st)
	if len(trims) == 0 || e.queue != nil {
		return
	}
	elements := 0
	for _, t := range trims {
		elements += t.elements
	}
	advice := "run this after the undo"
	if e.lostType == kv.TypeList {
		advice = "select both in one undo, or its elements will return ahead of these"
	}
	f := e.finding(Note, "it was trimmed later, by %s in %s from slot %v on", cli.Count(elements, "element"), cli.Count(len(trims), "write"), trims[0].Position)
	f.offer = new(u.offerForTrims("if that was a mistake too, "+advice, e, trims))
	e.notes = append(e.notes, f.risking(TrimmedLater, elements))
}

// reportTrimmed passes on the findings of later trims, each with its command if that is useful.
func (u *Undo) reportTrimmed(ctx context.Context) {
	for i, f := range u.trimmed {
		if i >= triedKeys {
			f.Text += "; if that was a mistake too, plan with its --key for the command"
		} else if len(u.Useful(ctx, []Offer{*f.offer})) > 0 {
			f.Text += "; " + f.offer.Purpose + ": " + f.offer.Command
			f.Reason += "; %s: %s"
		}
		u.tally.find(f)
	}
	u.trimmed = nil
}

// offerForTrims returns the command that merges the selected losses of a key together with its later trims.
func (u *Undo) offerForTrims(purpose string, e *entry, trims []laterTrim) Offer {
	next := Options{Merge: true, Partial: true}
	s := &history.Selection{Keys: []string{e.key}, DBs: []int{int(e.db)}, Group: uint64(e.first.Group)}
	if len(e.lost.losses)+len(trims) > namedWrites {
		s.First = e.first.Position
		s.Last = trims[len(trims)-1].Position
		for _, t := range trims {
			if t.include != "" && !slices.Contains(next.Include, t.include) {
				next.Include = append(next.Include, t.include)
			}
		}
		return u.offer(purpose, s, next)
	}
	for _, loss := range slices.Backward(e.lost.losses) {
		s.Slots = append(s.Slots, loss.at.Position)
	}
	for _, t := range trims {
		s.Slots = append(s.Slots, t.Position)
	}
	return u.offer(purpose, s, next)
}
