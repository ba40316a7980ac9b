package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"diskv/cmd/diskvctl/internal/undo/internal/family"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// The removals outside a selection show two risks. Those of a program with selected losses may be the rest of the accident,
// as the SREM that follows each DEL of a purge. And all of them show which keys clients release by routine. After the accident
// such a release finds nothing, so no log has it, and the undo returns a lock that nobody holds.

// seriesPause is the pause that ends a series of losses. Outside the selected range, any other write ends it too.
const seriesPause = 10 * time.Second

// removals follows the writes of clients, during the first reading.
type removals struct {
	authors  map[sender]*author
	released map[string]bool // the families from which clients remove, or into which they move jobs
}

// sender names an author. Without a port, it names a program.
type sender struct{ user, name, host, port string }

func (s sender) program() sender { return sender{user: s.user, name: s.name, host: s.host} }

// author is a connection. A shell loop has one for each command, so for --deleters it is a program.
type author struct {
	leftOut  shapeCounts // its losses in the range, and in the series that reach into it
	last     *Write      // of those
	lostAt   time.Time   // of its last loss; zero if the series has ended
	taken    int         // its selected writes
	selected bool        // the selection has a loss of it
	inRange  bool        // it has written in the range
	works    bool        // with a write that is no loss
	outside  bool        // a loss is in a key that the selection lacks
}

// removes reports whether a change has removed a key or elements, other than by a pop.
func removes(c *history.Change) bool {
	switch {
	case !c.Before.Exists() || c.Taken:
		return false
	case !c.After.Exists() || c.Named:
		return true
	case !mergeable(c.Before.Type()):
		return c.Discarded
	case !c.Discarded && c.After.Bytes() >= c.Before.Bytes():
		return false
	}
	edit, err := editOf(c)
	if c.Discarded { // a new collection may have all that the former one had
		return err != nil || edit.vanished || edit.replaced || edit.dropped || len(edit.removed) > 0
	}
	return err != nil || len(edit.removed) > 0 && !edit.gained
}

// isLoss reports whether the write has removed a key or elements.
func (v *visit) isLoss() bool {
	for c := range v.sample {
		if removes(&c) {
			return true
		}
	}
	return false
}

// authorOf finds or adds the author of a write.
func (p *plan) authorOf(v *visit) *author {
	colon := max(strings.LastIndexByte(v.Client.Addr, ':'), 0)
	name := sender{v.User, v.Client.Name, v.Client.Addr[:colon], v.Client.Addr[colon:]}
	if p.selection.Deleters {
		name = name.program()
	}
	if p.removals.authors[name] == nil {
		p.removals.authors[name] = new(author)
	}
	return p.removals.authors[name]
}

// observeRemovals records a write of a client, once the plan has taken it or left it out.
func (p *plan) observeRemovals(v *visit) {
	if !v.taken {
		p.removals.observeReleases(v)
	}
	anyConnection := *p.selection
	anyConnection.Deleters = false
	a := p.authorOf(v)
	inRange, loss := anyConnection.HasWrite(v.Write), v.isLoss()
	continues := v.Time.Sub(a.lostAt) < seriesPause
	if !continues && !a.inRange {
		*a = author{}
	}
	follows := a.inRange && !inRange
	a.inRange = a.inRange || inRange
	a.works = a.works || inRange && !loss
	a.selected = a.selected || v.taken && loss
	if v.taken {
		a.taken++
	}
	if !loss && !inRange || follows && !continues {
		a.lostAt = time.Time{}
		return
	}
	if !loss {
		return
	}
	a.lostAt = v.Time
	if v.taken || v.skipped || v.hasShape(p.work.skip) {
		return
	}
	h, err := p.work.handlingOf(v)
	releases, _ := releasesLock(v)
	if releases || err == nil && h.judgment != noWork { // a write that cannot be read counts as a loss
		return
	}
	if a.leftOut == nil {
		a.leftOut = shapeCounts{}
	}
	a.leftOut.add(v)
	a.last = v.described()
	for c := range v.sample {
		a.outside = a.outside || !p.selection.HasKey(c.DB, c.Key)
	}
}

// observeReleases records the families in which a write has removed something, or has reserved a job.
func (r *removals) observeReleases(v *visit) {
	takes := false
	for c := range v.sample {
		takes = takes || c.Taken
	}
	for c := range v.sample {
		if takes && !c.Taken && gainsJobs(&c) || !c.Flushed && (c.Deleted || !c.Discarded && removes(&c)) {
			r.released[string(family.Append(nil, c.Key, family.ByNumbers))] = true
		}
	}
}

// noteLeftOut tells of the losses that the selection leaves out, although it has others of their programs. It returns the command for all.
func (u *Undo) noteLeftOut() []Offer {
	if u.Into != "" {
		return nil
	}
	s, all := u.Exact(), shapeCounts{}
	widens := len(s.Slots) > 0
	if widens {
		span := u.plan.writes.spans[u.plan.writes.last.Group]
		s.Slots = nil
		s.First, s.Last = span.first, span.last
	}
	programs := map[sender]bool{}
	for name, a := range u.plan.removals.authors {
		programs[name.program()] = programs[name.program()] || a.selected
	}
	var clients []string
	for name, a := range u.plan.removals.authors {
		unrelated := !a.selected && a.works && a.outside // a worker on the same host, whose address would select all its work
		leftOut := a.leftOut != nil && a.inRange && programs[name.program()] && !unrelated
		if a.selected || leftOut {
			clients = append(clients, name.host+name.port)
		}
		if !leftOut {
			continue
		}
		all.join(a.leftOut)
		extend(s, a.last)
		if a.outside {
			widens = true
			s.Keys, s.Prefixes, s.DBs = nil, nil, nil
		}
	}
	counts := all.sorted()
	if len(counts) == 0 {
		return nil
	}
	for _, c := range counts {
		extend(s, c.first)
	}
	s.Deleters = false
	if widens && len(clients) <= namedWrites && !slices.Contains(clients, "") {
		s.Clients = slices.Compact(slices.Sorted(slices.Values(clients)))
	}
	const text = "the selection leaves out other removals of the same clients; if they belong to the mistake, the undo repairs only a part: "
	u.tally.find(Finding{Text: text + listShapes("--include", counts)}.risking(Skipped, writesOf(counts)))
	return []Offer{u.offer("to include "+cli.Count(writesOf(counts), "other removal"), s, u.including(counts...))}
}

// extend widens the range of a selection to a write.
func extend(s *history.Selection, w *Write) {
	if w.origin.Compare(s.First) < 0 {
		s.First = w.origin
	}
	if s.Last.Slot != 0 && w.origin.Compare(s.Last) > 0 {
		s.Last = w.origin
	}
	if w.Time.Before(s.Since) {
		s.Since = w.Time
	}
	if !s.Until.IsZero() && w.Time.After(s.Until) {
		s.Until = w.Time
	}
}

// noteReleases tells of the keys that return although clients may have released them since. Job queues have notes of their own.
func (u *Undo) noteReleases() {
	keys, likely := 0, map[string]int{}
	for _, e := range u.pending {
		if e.copies || e.deletes() || e.queue != nil || e.after.Exists() && !e.shrank {
			continue
		}
		name := family.Append(nil, []byte(e.key), family.ByNumbers)
		if u.plan.removals.released[string(name)] {
			likely[history.Quote(name)]++
		} else if e.now.Exists() && e.lostType == kv.TypeList { // a pop that finds nothing releases nothing
			continue
		}
		keys++
	}
	if keys == 0 {
		return
	}
	text := fmt.Sprintf("a removal that finds nothing leaves no trace, so locks, sessions or jobs that clients have released since the loss return too: check %s", cli.Count(keys, "key"))
	names := slices.SortedFunc(maps.Keys(likely), func(a, b string) int { return cmp.Or(likely[a]-likely[b], strings.Compare(a, b)) })
	if len(names) > namedWrites {
		names = append(names[:namedWrites], "...")
	}
	if len(names) > 0 {
		text += ", above all " + strings.Join(names, " ") + ", where the log shows other removals"
	}
	u.tally.find(Finding{Text: text}.risking(Released, keys))
}
