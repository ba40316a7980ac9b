package undo

import (
	"fmt"
	"slices"
	"time"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// A wrong EXPIRE removes keys in the same minutes in which locks expire rightly. If they all returned without a deadline, no
// lock would ever be free again. So the plan follows the deadlines from the start of its selection, and an expired key gets
// the furthest one that it has had. If that has passed too, the key was meant to be gone, unless it once had none.
// A value that replaces another one and has its own deadline begins a new life.

// lifetime is what the log shows of the deadlines of a key. The zero value means that its past is unknown.
type lifetime struct {
	furthest int64   // Unix ms
	shape    shapeID // of the last write that has added or shortened its deadline
	bounded  bool    // it has had a deadline all along
	meant    bool    // the operator skips that shape, so the key has expired rightly
}

// hadNone reports whether the key is known to have been without a deadline.
func (l lifetime) hadNone() bool { return l.furthest != 0 && !l.bounded }

// lifetimes has the keys whose present deadline a client has set since the start of the selection. It is nil unless that has expiries.
type lifetimes map[groupKey]lifetime

func newLifetimes(s *history.Selection) lifetimes {
	if !slices.Contains(s.Kinds, history.KindExpiry) {
		return nil
	}
	return lifetimes{}
}

// follow records the deadlines that a write has changed.
func (ls lifetimes) follow(v *visit, s *history.Selection, skip []string) {
	if ls == nil {
		return
	}
	for c := range v.OfKeys(s) {
		key := groupKey{v.group, keyName{c.DB, string(c.Key)}}
		before, after := deadlineOf(c.Before), deadlineOf(c.After)
		known, found := ls[key]
		switch {
		case after == 0:
			delete(ls, key)
		case before == after:
		case v.hasShape(skip) && (before == 0 || after < before):
			ls[key] = lifetime{furthest: after, bounded: true, meant: true}
		case before == 0:
			ls[key] = lifetime{furthest: after, shape: v.shape, bounded: !c.Before.Exists()}
		case replacesValue(&c):
			ls[key] = lifetime{furthest: after, bounded: true}
		case after < before:
			ls[key] = lifetime{furthest: max(known.furthest, before), shape: v.shape, bounded: known.bounded || !found}
		default:
			ls[key] = lifetime{furthest: max(known.furthest, after), shape: known.shape, bounded: known.bounded || !found}
		}
	}
}

// of returns the lifetime of a key that an expiry removes.
func (ls lifetimes) of(v *visit, c *history.Change) lifetime {
	if v.Cause != history.Expiry || c.After.Exists() {
		return lifetime{}
	}
	return ls[groupKey{v.group, keyName{c.DB, string(c.Key)}}]
}

// shortened has the deadlines that clients have added or shortened in the range of a search for expiries. Their keys may expire after it.
type shortened struct {
	keys   map[groupKey]shortening // that still have such a deadline, or have expired outside the range
	writes shapeCounts
}

// shortening has the shape of the write that has shortened a deadline.
type shortening struct {
	shape   shapeID
	written bool // since, so the key would be a conflict
}

// shortens reports whether a change has added or shortened the deadline of a value.
func shortens(c history.Change) bool {
	before, after := deadlineOf(c.Before), deadlineOf(c.After)
	return c.Before.Exists() && after != 0 && (before == 0 || after < before) && !replacesValue(&c)
}

func (v *visit) shortensDeadline() bool {
	return slices.ContainsFunc(slices.Collect(v.sample), shortens)
}

// follow records the deadlines that a write has changed, once the plan has taken it or left it out.
func (s *shortened) follow(v *visit, selection *history.Selection, inRange bool) {
	leftOut, counts := inRange && v.shape != 0 && !v.taken, false
	for c := range v.OfKeys(selection) {
		key := groupKey{v.group, keyName{c.DB, string(c.Key)}}
		after := deadlineOf(c.After)
		known, found := s.keys[key]
		switch {
		case leftOut && shortens(c):
			s.keys[key] = shortening{shape: v.shape}
			counts = true
		case !found || !v.byClient() && !v.taken:
		case after == deadlineOf(c.Before):
			s.keys[key] = shortening{shape: known.shape, written: true}
		case after == 0 || v.taken || v.shape != known.shape: // a repeated mistake renews nothing
			delete(s.keys, key)
		}
	}
	if counts {
		s.writes.add(v)
	}
}

// stillExpiring returns the risk of the shortened deadlines that stay. Each shape has its own command, because some are meant, as that of a lock is.
func (p *plan) stillExpiring(o *Options) (risk Finding, offers []Offer) {
	keys, shapes := map[shapeID]int{}, shapeCounts{}
	for _, k := range p.shortened.keys {
		shapes[k.shape] = p.shortened.writes[k.shape]
		if !k.written {
			keys[k.shape]++
		}
	}
	counts := shapes.sorted()
	slices.Reverse(counts)
	for _, c := range counts {
		if keys[c.id] == 0 || len(offers) == namedFamilies {
			continue
		}
		purpose := fmt.Sprintf("to take back the deadline of %s like %s", cli.Count(keys[c.id], "key"), history.Quote([]byte(c.families[0])))
		offers = append(offers, o.offer(purpose, p.selection, o.including(c)))
	}
	n := len(p.shortened.keys)
	const text = "this undo leaves out %s whose deadline was added or shortened in the range, and had not passed by its end; they expire all the same, and those that clients have written since need a PERSIST or a new EXPIRE: %s"
	return Finding{Text: fmt.Sprintf(text, cli.Count(n, "key"), listShapes("--include", counts))}.risking(Expiring, n), offers
}

func deadlineOf(v kv.Value) int64 {
	if !v.Exists() {
		return 0
	}
	return v.Deadline()
}

// boundLifetimes decides which expired keys may return without a deadline: also those that the selection names, but no lock of a job queue.
func (p *plan) boundLifetimes() {
	for e := range p.each {
		switch {
		case !e.revived || e.life.meant:
		case e.queue != nil:
			e.life.bounded = e.life.bounded || jobs.IsLock(e.key)
		case p.namesKeys():
			e.life.bounded = false
		}
	}
}

// outlivesDeadline reports whether the key returns even if its deadline has passed.
func (e *entry) outlivesDeadline() bool { return e.revived && !e.life.bounded }

// noteEndlessKey tells of a key that had a deadline before the selection, and that the undo leaves without one.
func (u *Undo) noteEndlessKey(e *entry) {
	keepsPresent := e.outcome != writes || e.merges && !e.regainsDeadline()
	endless := !e.deletes() && e.deadline == 0
	if keepsPresent {
		endless = e.now.Exists() && e.now.Deadline() == 0 && !e.isOutlived()
	}
	if former := deadlineOf(e.before); endless && former != 0 && !e.revived && !e.copies {
		u.tally.find(e.risk(LostDeadline, 1, "it ends without a deadline, and stays until you run EXPIRE or delete it; its former one was %s", Date(time.UnixMilli(former))))
	}
}

// noteLostDeadlines tells of a key or of fields that return without their deadlines.
func (u *Undo) noteLostDeadlines(e *entry) error {
	if !e.revived || e.deletes() {
		return nil
	}
	keepsOwn := e.merges && deadlineOf(e.now) != 0
	if e.deadline == 0 && deadlineOf(e.before) != 0 && !keepsOwn {
		f := e.risk(LostDeadline, 1, "it returns without a deadline, because its former one has passed, and stays until you delete it; --key and --prefix select fewer keys")
		if e.copies {
			f.Kind = Note // programs look for it among the findings
		}
		u.tally.find(f)
	}
	fields, err := fieldDeadlines(e.before)
	passed := 0
	for _, date := range fields {
		if date <= e.decidedAt {
			passed++
		}
	}
	if passed > 0 {
		u.tally.find(e.risk(LostDeadline, passed, "%d of its fields return without a deadline, because their former ones have passed", passed))
	}
	return err
}
