package undo

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/data/stream"
	"diskv/kv"
)

// A consumer group has one position, and gets only the entries beyond it. A merge adds entries below that position, and
// returns groups to their former ones. Both can hide entries from a group, so the plan names these.

// noteGroups names the consumer groups that will not get the entries of a merge, or that it moves.
func (e *entry) noteGroups(st *standing) error {
	present, err := streamOf(e.now)
	if err != nil {
		return err
	}
	returning := e.lost.streamContent()
	for i := range returning.Groups {
		e.noteSkipped(&returning.Groups[i], present)
		e.notePending(&returning.Groups[i], present)
	}
	entries := returning.Entries
	for _, g := range present.Groups {
		passed := countUpTo(entries, g.Last)
		e.passed += passed
		e.noteMissed(&g, e.drops.of(&g, st))
		former := findGroup(e.lost.renewed, g.Name)
		if former == nil {
			continue
		}
		switch again := countUpTo(entries, former.Last) - passed; {
		case again <= 0:
		case len(g.Pending) == 0:
			e.note(Note, "consumer group %.100q was created anew, and returns to its former position %v, with %d pending",
				g.Name, former.Last, len(former.Pending))
		default:
			e.noteOnGroup(RunAgain, again, "consumer group %.100q is behind its former position, and %d of the returning entries will run again; "+
				"to skip them, set its position to %v with XGROUP SETID before the undo", g.Name, again, former.Last)
		}
	}
	return nil
}

// streamOf returns the content of a stream, and an empty one for any other value.
func streamOf(v kv.Value) (*stream.Content, error) {
	if !isStream(v) {
		return new(stream.Content), nil
	}
	item, err := v.Load()
	if err != nil {
		return nil, err
	}
	return item.Collection.Stream(), nil
}

// findGroup returns the group with a name, or nil.
func findGroup(groups []stream.GroupContent, name []byte) *stream.GroupContent {
	if i := slices.IndexFunc(groups, func(g stream.GroupContent) bool { return bytes.Equal(g.Name, name) }); i >= 0 {
		return &groups[i]
	}
	return nil
}

// noteOnGroup notes a risk of one consumer group. Each one needs its own remedy, so no summary joins them.
func (e *entry) noteOnGroup(r Risk, count int, format string, args ...any) {
	e.notes = append(e.notes, e.finding(Note, format, args...).risking(r, count).alone())
}

// position is where a consumer group was before a write has changed it. It is zero for a new group.
type position struct {
	moment
	last stream.ID
}

// observePositions records the former positions of the consumer groups that a write has changed.
func (l *lost) observePositions(at moment, d history.Difference) {
	const lastWord = 3 // of: group NAME last-id ID
	former := map[string]stream.ID{}
	for words := range d.After.Elements {
		if string(words[0]) == "group" {
			former[string(words[1])] = stream.ID{}
		}
	}
	for words := range d.Before.Elements {
		if string(words[0]) == "group" {
			former[string(words[1])], _ = stream.ParseID(words[lastWord], 0)
		}
	}
	if l.positions == nil {
		l.positions = map[string][]position{}
	}
	for name, last := range former {
		l.positions[name] = append(l.positions[name], position{at, last})
	}
}

// positionAt returns where a present consumer group was at a loss.
func (l *lost) positionAt(s *loss, g *stream.GroupContent) stream.ID {
	if former := findGroup(s.groups, g.Name); former != nil {
		return former.Last
	}
	changes := l.positions[string(g.Name)]
	i, _ := slices.BinarySearchFunc(changes, s.at.moment, func(p position, at moment) int { return p.compare(at) })
	if i == len(changes) {
		return g.Last
	}
	return changes[i].last
}

// noteMissed tells of the returning entries that a present group had not read or not acknowledged at their loss, and has passed since.
// dropped has the entries that it no longer has pending, without an acknowledgement.
func (e *entry) noteMissed(g *stream.GroupContent, dropped map[stream.ID]bool) {
	l := e.lost
	slices.SortFunc(l.positions[string(g.Name)], func(a, b position) int { return a.compare(b.moment) })
	var missed []stream.ID
	rewind := g.Last
	for i := range l.losses {
		read := l.positionAt(&l.losses[i], g)
		forgotten := l.losses[i].forgottenBy(g)
		for _, words := range l.losses[i].returning {
			id, _ := stream.ParseID(words[1], 0)
			wasPending := forgotten[id] || dropped[id] && !read.Less(id)
			if !read.Less(id) && !wasPending || g.Last.Less(id) {
				continue
			}
			missed = append(missed, id)
			before := read
			if wasPending {
				before, _ = id.Previous()
			}
			if before.Less(rewind) {
				rewind = before
			}
		}
	}
	if len(missed) > 0 {
		e.noteOnGroup(Missed, len(missed), "consumer group %.100q has passed %d of the returning entries, from %v to %v, and will not get them; "+
			"XGROUP SETID with %v makes it read them, and the later ones again",
			g.Name, len(missed), slices.MinFunc(missed, stream.ID.Compare), slices.MaxFunc(missed, stream.ID.Compare), rewind)
	}
}

// forgottenBy returns the entries that were pending at the loss, and that a present group does not get back as pending.
func (s *loss) forgottenBy(g *stream.GroupContent) map[stream.ID]bool {
	former := findGroup(s.groups, g.Name)
	if former == nil || regainsPosition(g, former) {
		return nil
	}
	ids := map[stream.ID]bool{}
	for _, p := range former.Pending {
		ids[p.ID] = true
	}
	for _, p := range g.Pending {
		delete(ids, p.ID)
	}
	return ids
}

// regainsPosition reports whether a merge gives a group its former position and pending entries. g is nil if it is absent.
func regainsPosition(g, former *stream.GroupContent) bool {
	return g == nil || len(g.Pending) == 0 && g.Last.Less(former.Last)
}

// pendingAgain is the text for entries whose acknowledgement may have come while they were absent, which leaves no trace.
const pendingAgain = "consumer group %.100q gets %d of its entries back as pending or unread, so they will run again, also those that a consumer has finished since"

// notePending tells of the pending entries that a merge returns with their group.
func (e *entry) notePending(former *stream.GroupContent, present *stream.Content) {
	g := findGroup(present.Groups, former.Name)
	returns := regainsPosition(g, former)
	if n := len(former.Pending); returns && n > 0 {
		e.notes = append(e.notes, e.risk(RunAgain, n, pendingAgain, former.Name, n).alone())
	}
}

// noteRedelivery tells of the entries that the restore of a stream gives to its groups a second time.
func (u *Undo) noteRedelivery(e *entry) error {
	if e.merges || e.copies || e.deletes() || e.before.Type() != kv.TypeStream {
		return nil
	}
	former, err := streamOf(e.before)
	if err != nil || len(former.Groups) == 0 {
		return err
	}
	present, err := streamOf(e.now)
	if err != nil {
		return err
	}
	for _, g := range former.Groups {
		again, stillPending := 0, map[stream.ID]bool{}
		if now := findGroup(present.Groups, g.Name); now != nil {
			again = max(countUpTo(former.Entries, now.Last)-countUpTo(former.Entries, g.Last), 0)
			for _, p := range now.Pending {
				stillPending[p.ID] = true
			}
		}
		for _, p := range g.Pending {
			if !stillPending[p.ID] {
				again++
			}
		}
		if again > 0 {
			u.tally.find(e.risk(RunAgain, again, pendingAgain, g.Name, again).alone())
		}
	}
	return nil
}

// countUpTo returns the number of the first entries that a consumer group at a position has passed.
func countUpTo(entries []stream.Entry, position stream.ID) (n int) {
	for n < len(entries) && !position.Less(entries[n].ID) {
		n++
	}
	return n
}

// noteSkipped tells of a group that returns to a position beyond entries which its stream did not have then: those of
// earlier losses, and present ones.
func (e *entry) noteSkipped(former *stream.GroupContent, present *stream.Content) {
	var position stream.ID
	if g := findGroup(present.Groups, former.Name); g != nil {
		if len(g.Pending) > 0 { // it stays where it is
			return
		}
		position = g.Last
	}
	var ids []stream.ID
	for _, words := range e.lost.elements[e.lost.olderFrom[string(former.Name)]:] {
		id, _ := stream.ParseID(words[1], 0)
		ids = append(ids, id)
	}
	for _, added := range present.Entries[:countUpTo(present.Entries, former.Last)] {
		ids = append(ids, added.ID)
	}
	ids = slices.DeleteFunc(ids, func(id stream.ID) bool { return !position.Less(id) || former.Last.Less(id) })
	if len(ids) == 0 {
		return
	}
	e.noteOnGroup(Missed, len(ids), "consumer group %.100q returns to a position beyond %s that the stream did not have then, from %v to %v, "+
		"and will not get them; XGROUP SETID makes it read them, and the later ones again",
		former.Name, cli.Count(len(ids), "element"), slices.MinFunc(ids, stream.ID.Compare), slices.MaxFunc(ids, stream.ID.Compare))
}

// markOlder records, for the groups that the last collected loss has added, where the elements of the older losses begin.
func (l *lost) markOlder() {
	for _, g := range slices.Concat(l.groups, l.renewed) {
		if _, known := l.olderFrom[string(g.Name)]; known {
			continue
		}
		if l.olderFrom == nil {
			l.olderFrom = map[string]int{}
		}
		l.olderFrom[string(g.Name)] = len(l.elements)
	}
}

// idsBeganAnew is the beginning of the findings for a stream with [lost.anew].
const idsBeganAnew = "its IDs have begun anew, below the lost ones"

// beganAnew reports whether a client has added an entry after the deletion of a stream, with an ID up to the last one of that stream.
// IDs from the clock do not count: they overlap only around the deletion, and the next ones are higher again.
func (l *lost) beganAnew(deletion *event, last stream.ID, st *standing) bool {
	fromClock := func(id stream.ID) bool {
		return time.UnixMilli(int64(id.Millis)).Sub(deletion.Time).Abs() < clockSkew
	}
	byClient := func(n naming) bool { return !n.byUndo && deletion.before(n.moment) && st.holds(n.moment) }
	for name, namings := range l.written {
		text, isEntry := strings.CutPrefix(name, "entry")
		if !isEntry {
			continue
		}
		id, _ := stream.ParseID([]byte(text), 0)
		if last.Less(id) || fromClock(id) && fromClock(last) {
			continue
		}
		if slices.ContainsFunc(namings, byClient) {
			return true
		}
	}
	return false
}
