package undo

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/internal/data/stream"
)

// A consumer group has one position, and gets only the entries beyond it. A merge adds entries below that position, and
// returns groups to their former ones. Both can hide entries from a group, so the plan names these.

// noteGroups names the consumer groups that will not get the entries of a merge, or that it moves.
func (e *entry) noteGroups() error {
	present := new(stream.Content)
	if e.now.Exists() {
		item, err := e.now.Load()
		if err != nil {
			return err
		}
		present = item.Collection.Stream()
	}
	returning := e.lost.streamContent()
	for i := range returning.Groups {
		e.noteSkipped(&returning.Groups[i], present)
	}
	entries := returning.Entries
	for _, g := range present.Groups {
		passed := countUpTo(entries, g.Last)
		e.passed += passed
		if passed > 0 {
			e.note(Note, "consumer group %.100q has passed %d of the returning entries, from %v to %v, and will not get them; "+
				"XGROUP SETID makes it read them, and the later ones again", g.Name, passed, entries[0].ID, entries[passed-1].ID)
		}
		i := slices.IndexFunc(e.lost.renewed, func(former stream.GroupContent) bool { return bytes.Equal(former.Name, g.Name) })
		if i < 0 {
			continue
		}
		former := &e.lost.renewed[i]
		switch again := countUpTo(entries, former.Last) - passed; {
		case again <= 0:
		case len(g.Pending) == 0:
			e.note(Note, "consumer group %.100q was created anew, and returns to its former position %v, with %d pending",
				g.Name, former.Last, len(former.Pending))
		default:
			e.note(Note, "consumer group %.100q is behind its former position, and will get %d of the returning entries again; "+
				"to skip them, set its position to %v with XGROUP SETID before the undo", g.Name, again, former.Last)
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
	if i := slices.IndexFunc(present.Groups, func(g stream.GroupContent) bool { return bytes.Equal(g.Name, former.Name) }); i >= 0 {
		if len(present.Groups[i].Pending) > 0 { // it stays where it is
			return
		}
		position = present.Groups[i].Last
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
	e.note(Note, "consumer group %.100q returns to a position beyond %s that the stream did not have then, from %v to %v, "+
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
