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
	"diskv/internal/state/undomark"
	"diskv/shard"
)

// The losses outside a selection show two risks. Those of a program with selected losses may be the rest of the accident,
// as the SREM or the EXPIRE that follows each DEL of a purge. And all removals show which keys clients release by routine. After
// the accident such a release finds nothing, so no log has it, and the undo returns a lock that nobody holds.
//
// A loss is any write that does harm; see losses.go. But applications overwrite and remove all day, and an undo of that would be an
// accident of its own. Their losses recur, between harmless writes. The plan names those last, and its command leaves them out.

// seriesPause is the pause that ends a series of losses. Outside the selected range, any other write ends it too.
const seriesPause = 10 * time.Second

// removals follows the writes of clients, during the first reading.
type removals struct {
	authors  map[sender]*author
	released map[string]bool // the families from which clients remove, or into which they move jobs
	undone   map[place]bool  // the writes that the mark of an undo lists
	workers  map[sender]bool // the connections that have made a harmless write, if the selection has Deleters
	edges    shapeCounts     // the series of losses that only the range keeps out of the selection
	habits   routines        // of the whole log, because the rest of an accident also occurs outside the selection
}

// sender names an author. Without a port, it names a program.
type sender struct{ user, name, host, port string }

func (s sender) program() sender { return sender{user: s.user, name: s.name, host: s.host} }

// client returns the sender as a value of --client, or "" if the log lacks its address.
func (s sender) client() string {
	if s.port == "" && s.host != "" {
		return s.host + "/" + s.name
	}
	return s.host + s.port
}

// author is a connection. A shell loop has one for each command, so for --deleters it is a program, without the connections
// that have made a harmless write before. Those belong to an application on the same host.
type author struct {
	leftOut  shapeCounts // its losses in the range, and in the series that reach into it
	all      shapeCounts // its losses in the whole log, if the log tells it from other connections
	shortens shapeCounts // its writes that a search for expiries has in [shortened]
	lostAt   time.Time   // of its last loss; zero if the series has ended
	taken    int         // its selected writes
	selected bool        // the selection has a loss of it
	inRange  bool        // it has written in the range
	works    bool        // with a write that is no loss
	harmless int         // its writes that are no loss, or that count a new key, as a producer of BullMQ does
}

func (v *visit) sender() sender {
	colon := max(strings.LastIndexByte(v.Client.Addr, ':'), 0)
	return sender{v.User, v.Client.Name, v.Client.Addr[:colon], v.Client.Addr[colon:]}
}

// authorOf finds or adds the author of a write.
func (p *plan) authorOf(v *visit) *author {
	name := v.sender()
	if p.selection.Deleters && (v.Client.Deleter || !p.removals.workers[name]) {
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
	a := p.authorOf(v)
	inRange, harm := p.anyConnection().HasWrite(v.Write), v.harm()
	loss := harm != harmless
	if !loss && p.selection.Deleters && isIdentified(v.Write) {
		p.removals.workers[v.sender()] = true
	}
	p.removals.habits.follow(v)
	continues := v.Time.Sub(a.lostAt) < seriesPause
	if !continues && !a.inRange {
		a.leftOut = nil
		a.shortens = nil
	}
	follows := a.inRange && !inRange
	a.inRange = a.inRange || inRange
	a.works = a.works || inRange && !loss
	a.selected = a.selected || v.taken && loss
	if v.taken {
		a.taken++
	}
	if !loss || harm == overwriting && v.createsKey() {
		a.harmless++
	}
	adjoins := !follows || continues
	switch {
	case !loss && !inRange || !adjoins:
		a.lostAt = time.Time{}
	case loss:
		a.lostAt = v.Time
	}
	if !loss || v.taken || v.skipped || v.hasShape(p.work.skip) {
		return
	}
	h, err := p.work.handlingOf(v)
	releases, _ := releasesLock(v)
	if releases || err == nil && h.judgment == certainWork { // a write that cannot be read counts as a loss
		return
	}
	if !inRange {
		p.countAtEdge(v, a)
	}
	hasOwnRisk := v.shortens && harm == overwriting
	switch {
	case adjoins && hasOwnRisk:
		p.countLoss(v, a, &a.shortens)
	case adjoins:
		p.countLoss(v, a, &a.leftOut)
	}
	if !hasOwnRisk && isIdentified(v.Write) && (v.Client.Deleter || !p.selection.Deleters) {
		p.countLoss(v, a, &a.all)
	}
}

// anyConnection returns the selection without Deleters.
func (p *plan) anyConnection() *history.Selection {
	s := *p.selection
	s.Deleters = false
	return &s
}

// countAtEdge adds a loss outside the range to the series of its shape, on whatever connection, unless that begins too late.
func (p *plan) countAtEdge(v *visit, a *author) {
	anyTime := history.Selection{Group: p.selection.Group, By: p.selection.By, Clients: p.selection.Clients}
	if !anyTime.HasWrite(v.Write) {
		return
	}
	series := p.removals.edges[v.shape]
	continues := series != nil && v.Time.Sub(series.last.Time) < seriesPause
	if !continues && p.writes.count > 0 && v.Time.Sub(p.writes.latest) >= seriesPause {
		return
	}
	if !continues && series != nil && !p.reachesRange(series) {
		delete(p.removals.edges, v.shape)
	}
	p.countLoss(v, a, &p.removals.edges)
}

// reachesRange reports whether a series of losses has lasted until the first selected write.
func (p *plan) reachesRange(series *shapeCount) bool {
	return p.writes.count > 0 && p.writes.earliest.Sub(series.last.Time) < seriesPause
}

// noteEdges tells of the losses beside the range that have the shape of selected ones, unless the plan names that shape already.
func (u *Undo) noteEdges(named ...shapeCounts) {
	var list []string
	writes := 0
	for _, c := range u.plan.removals.edges.sorted() {
		isNamed := slices.ContainsFunc(named, func(all shapeCounts) bool { return all[c.id] != nil })
		if u.plan.work.selected[c.id] != nil && !isNamed && u.plan.reachesRange(c) {
			list = append(list, fmt.Sprintf("%v, last in %s", c, c.last.Place()))
			writes += c.writes
		}
	}
	if writes > 0 {
		const text = "writes like the selected ones adjoin the range; if they belong to the mistake, widen --since or --until: "
		u.tally.find(Finding{Text: text + strings.Join(list, "; ")}.risking(Skipped, writes))
	}
}

// countLoss adds a write to some counts of its author.
func (p *plan) countLoss(v *visit, a *author, counts *shapeCounts) {
	if *counts == nil {
		*counts = shapeCounts{}
	}
	harm := v.harm()
	count := counts.add(v)
	if count.writes == 1 {
		count.harmlessBefore = a.harmless
	}
	count.amidWork = a.harmless > count.harmlessBefore
	count.last = &Write{Group: v.group, origin: v.Origin, Time: v.Time.UTC()} // a whole description is costly
	count.removes = count.removes || harm == removing
	for c := range v.sample {
		count.outside = count.outside || !p.selection.HasKey(c.DB, c.Key)
	}
}

// observeUndo records the writes that an undo has taken back. The mark may be empty.
func (r *removals) observeUndo(group shard.GroupID, mark undomark.Mark) {
	if mark.Kind == undomark.Into {
		return
	}
	for _, write := range mark.Writes {
		r.undone[place{group, write}] = true
	}
}

// isUndone reports whether undos have taken back the first and the last of some losses.
func (r *removals) isUndone(c *shapeCount) bool {
	return r.undone[place{c.first.Group, c.first.Slot}] && r.undone[place{c.last.Group, c.last.origin.String()}]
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

// isWork reports whether some losses of one author recur between its harmless writes.
func (r *removals) isWork(c *shapeCount) bool { return c.amidWork && r.habits.has(c.id) }

// blameExpiries counts a selected expiry as a loss of the client that has shortened the deadline, unless it does so by routine.
func (p *plan) blameExpiries() {
	causes := map[shapeID]bool{}
	for e := range p.each {
		causes[e.cause] = true
	}
	for _, a := range p.removals.authors {
		for id, c := range a.shortens {
			a.selected = a.selected || causes[id] && !p.removals.isWork(c)
		}
	}
}

// lossesOf returns the losses of an author that may belong to the mistake. A person at a console pauses for minutes, and does
// other things in between. So for a selected connection those are all that the log has, unless they are routine or undone.
func (r *removals) lossesOf(a *author) shapeCounts {
	if !a.selected {
		return a.leftOut
	}
	losses := shapeCounts{}
	maps.Copy(losses, a.leftOut)
	for id, c := range a.all {
		routine := r.isWork(c) || !c.removes && r.habits.has(id)
		if routine || r.isUndone(c) {
			continue
		}
		c.distant = losses[id] == nil || losses[id].writes < c.writes
		losses[id] = c
	}
	return losses
}

// leftOutLosses returns the losses that the selection leaves out, although it has others of their programs. It divides them into
// suspects and likely work. clients has the connections with suspects or with selected losses.
func (r *removals) leftOutLosses() (suspects, work shapeCounts, clients []string) {
	programs := map[sender]bool{}
	for name, a := range r.authors {
		programs[name.program()] = programs[name.program()] || a.selected
	}
	suspects, work = shapeCounts{}, shapeCounts{}
	for name, a := range r.authors {
		if !a.inRange || !programs[name.program()] {
			continue
		}
		involved := a.selected
		for _, c := range r.lossesOf(a) {
			isWork := r.isWork(c)
			isRequest := !a.selected && !c.removes && r.habits.has(c.id) // PHP has a connection for each
			switch {
			case !a.selected && (isWork || a.works && c.outside): // a worker on the same host, whose address would select all its work
			case isWork || isRequest:
				work.join(c)
			default:
				suspects.join(c)
				involved = true
			}
		}
		if involved {
			clients = append(clients, name.client())
		}
	}
	suspects.joinTwins()
	return suspects, work, clients
}

// noteLeftOut tells of the other losses of the selected programs. It returns the command for those that are no likely work.
func (u *Undo) noteLeftOut() []Offer {
	if u.Into != "" {
		return nil
	}
	u.plan.blameExpiries()
	suspects, work, clients := u.plan.removals.leftOutLosses()
	u.noteEdges(suspects, work)
	counts := suspects.sorted()
	if all := slices.Concat(counts, work.sorted()); len(all) > 0 {
		const text = "the selection leaves out other destructive writes of the same clients; if they belong to the mistake, the undo repairs only a part: "
		u.tally.find(Finding{Text: text + listShapes("--include", all)}.risking(Skipped, writesOf(all)))
	}
	if len(counts) == 0 {
		return nil
	}
	s := u.Exact()
	widens := len(s.Slots) > 0
	if widens {
		span := u.plan.writes.spans[u.plan.writes.last.Group]
		s.Slots = nil
		s.First, s.Last = span.first, span.last
	}
	for _, c := range counts {
		extend(s, c.first)
		extend(s, c.last)
		widens = widens || !c.removes && u.plan.removals.habits.has(c.id) // other connections may work with that shape
		widens = widens || c.distant                                      // and may have deleted other keys in that time
		if c.outside {
			widens = true
			s.Keys, s.Prefixes, s.DBs = nil, nil, nil
		}
	}
	expiries := u.plan.lifetimes != nil // have no client
	if widens && !expiries && len(clients) <= namedWrites && !slices.Contains(clients, "") {
		s.Clients = slices.Compact(slices.Sorted(slices.Values(clients)))
	}
	return []Offer{u.offer("to include "+cli.Count(writesOf(counts), "other write"), s, u.including(counts...))}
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
