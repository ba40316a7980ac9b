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
// A loss is any write that does harm; see losses.go. The plan names each loss of such a program in or near the range, on any
// connection and in any database, however the selection is written.
// A throttled loop pauses for any time, so a loss with the shape of a selected one counts in the whole log. But applications overwrite and remove
// all day, and an undo of that would be an accident of its own. Their losses recur, between harmless writes.
// The plan's command leaves those out.

// seriesPause is the pause that ends a series of losses of one shape. A series that comes closer to the selected writes is near them.
const seriesPause = 10 * time.Second

// removals follows the writes of clients, during the first reading.
type removals struct {
	authors  map[sender]*author
	released map[string]bool  // the families from which clients remove, or into which they move jobs
	undone   map[place]bool   // the writes that the mark of an undo lists
	workers  map[sender]bool  // the connections that have made a harmless write, if the selection has Deleters
	selected map[shapeID]bool // the shapes of the selected losses
	amidWork map[shapeID]bool // those of them that recur between harmless writes of one author
	habits   routines         // of the whole log, because the rest of an accident also occurs outside the selection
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
	leftOut  shapeCounts // its losses in the range, and in the series that may be near it
	all      shapeCounts // its losses in the whole log
	shortens shapeCounts // its writes that a search for expiries has in [shortened]
	taken    int         // its selected writes
	selected bool        // the selection has a loss of it
	works    bool        // it has a write in the range that is no loss
	harmless int         // its writes that are no loss, or that count a new key, as a producer of BullMQ does

	harmlessBefore map[shapeID]int // the value of harmless at its last selected loss of each shape

	skippedRemovals []history.Change // of its last write, if that is skipped as work
	skippedShape    shapeID          // of that write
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
	p.err = cmp.Or(p.err, p.observeHandover(v, a))
	inRange, harm := p.isInRange(v), v.harm()
	loss := harm != harmless
	if !loss && p.selection.Deleters && isIdentified(v.Write) {
		p.removals.workers[v.sender()] = true
	}
	p.removals.habits.follow(v)
	a.works = a.works || inRange && !loss
	if v.taken && loss {
		p.removals.observeSelected(v, a)
	}
	if v.taken {
		a.taken++
	}
	if !loss || harm == overwriting && v.createsKey() {
		p.authorOf(v).harmless++ // this write may have told its connection from a shell loop
	}
	if !loss || v.taken || v.skipped || v.hasShape(p.work.skip) {
		return
	}
	h, err := p.work.handlingOf(v)
	releases, _ := releasesLock(v)
	if releases || err == nil && h.judgment == certainWork { // a write that cannot be read counts as a loss
		return
	}
	if v.shortens && harm == overwriting { // it has a risk of its own
		p.countLoss(v, a, &a.shortens)
		return
	}
	p.countInSeries(v, a)
	p.countLoss(v, a, &a.all)
}

// observeSelected records a selected loss.
func (r *removals) observeSelected(v *visit, a *author) {
	if !a.selected {
		a.selected = true
		a.harmlessBefore = map[shapeID]int{}
	}
	r.selected[v.shape] = true
	before, recurs := a.harmlessBefore[v.shape]
	if recurs && a.harmless > before {
		r.amidWork[v.shape] = true
	}
	a.harmlessBefore[v.shape] = a.harmless
}

// anyConnection returns the selection without Deleters.
func (p *plan) anyConnection() *history.Selection {
	s := *p.selection
	s.Deleters = false
	return &s
}

// isInRange reports whether a write lies between the bounds of the selection, whoever has sent it.
func (p *plan) isInRange(v *visit) bool {
	s := p.selection
	bounds := history.Selection{Group: s.Group, Slots: s.Slots, First: s.First, Last: s.Last, Since: s.Since, Until: s.Until}
	if len(s.Slots) > 1 {
		bounds.Slots = nil
		bounds.First = slices.MinFunc(s.Slots, history.Position.Compare)
		bounds.Last = history.Position{Slot: s.LastSlot()}
	}
	return bounds.HasWrite(v.Write)
}

// adjoins reports whether a period comes closer than seriesPause to the writes that are selected so far.
func (s *selected) adjoins(from, to time.Time) bool {
	return s.count > 0 && s.earliest.Sub(to) < seriesPause && from.Sub(s.latest) < seriesPause
}

// isNear reports whether a series of losses reaches into the range, or adjoins the selected writes.
func (p *plan) isNear(series *shapeCount) bool {
	return series.inRange || p.writes.adjoins(series.first.Time, series.last.Time)
}

// countInSeries adds a loss to the series of its author and shape. After a pause, it replaces a series that is not near the range.
func (p *plan) countInSeries(v *visit, a *author) {
	series := a.leftOut[v.shape]
	switch {
	case series == nil || v.Time.Sub(series.last.Time) < seriesPause:
	case !p.isNear(series):
		delete(a.leftOut, v.shape)
	case !p.isInRange(v) && !p.writes.adjoins(v.Time, v.Time):
		return
	}
	p.countLoss(v, a, &a.leftOut)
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
	count.identified = isIdentified(v.Write) && (v.Client.Deleter || !p.selection.Deleters)
	count.removes = count.removes || harm == removing
	count.inRange = count.inRange || p.isInRange(v)
	clients := history.Selection{Clients: p.selection.Clients}
	count.otherClient = count.otherClient || !clients.HasWrite(v.Write)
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
// The same holds for the shapes of the selected losses, on any connection.
func (p *plan) lossesOf(a *author) shapeCounts {
	r, losses := &p.removals, shapeCounts{}
	for id, c := range a.leftOut {
		if p.isNear(c) && !r.isUndone(c) {
			losses[id] = c
		}
	}
	for id, c := range a.all {
		isOwn := a.selected && c.identified
		if !isOwn && !r.selected[id] {
			continue
		}
		onlyRemoves := c.removes && (isOwn || id&deleterBit != 0) // otherwise an application may connect for each request
		routine := r.habits.has(id) && (c.amidWork || !onlyRemoves)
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
func (p *plan) leftOutLosses() (suspects, work shapeCounts, clients []sender) {
	r := &p.removals
	programs := map[sender]bool{}
	for name, a := range r.authors {
		programs[name.program()] = programs[name.program()] || a.selected
	}
	suspects, work = shapeCounts{}, shapeCounts{}
	for name, a := range r.authors {
		if !programs[name.program()] {
			continue
		}
		involved := a.selected
		for _, c := range p.lossesOf(a) {
			isWork := r.isWork(c)
			isRequest := !a.selected && !c.removes && r.habits.has(c.id) // PHP has a connection for each
			switch {
			case isWork && !a.selected: // a worker on the same host
			case c.amidWork || isRequest:
				work.join(c)
			default:
				suspects.join(c)
				involved = true
			}
		}
		if involved {
			clients = append(clients, name)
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
	suspects, work, clients := u.plan.leftOutLosses()
	counts := suspects.sorted()
	if all := slices.Concat(counts, work.sorted()); len(all) > 0 {
		const text = "the selection leaves out other destructive writes of the same clients; if they belong to the mistake, the undo repairs only a part"
		u.tally.findAll(Finding{Text: text}.risking(Skipped, writesOf(all)).listing(describeShapes("--include", all)))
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
		if c.otherClient {
			widens = true
			s.Clients = nil
		}
		if c.outside {
			widens = true
			s.Keys, s.Prefixes, s.DBs = nil, nil, nil
		}
	}
	next := u.including(counts...)
	if len(s.Kinds) == 0 && len(u.plan.work.selected) > 0 && slices.ContainsFunc(clients, u.plan.removals.isOtherWorker) {
		s.Kinds = []history.Kind{history.KindDeletion} // without a kind, its address would select all its work
		next = u.including(slices.Concat(u.plan.work.selected.sorted(), counts)...)
	}
	expiries := u.plan.lifetimes != nil // have no client
	if names := clientNames(clients); widens && !expiries && names != nil {
		s.Clients = names
	}
	return []Offer{u.offer("to include "+cli.Count(writesOf(counts), "other write"), s, next)}
}

// isOtherWorker reports whether a connection has harmless writes in the range, and no selected write.
func (r *removals) isOtherWorker(name sender) bool {
	return r.authors[name].works && r.authors[name].taken == 0
}

// clientNames returns the values of --client for some connections, or for their programs if they are many. It returns nil if the log
// lacks an address.
func clientNames(clients []sender) (names []string) {
	for _, c := range clients {
		if len(clients) > namedWrites {
			c = c.program()
		}
		names = append(names, c.client())
	}
	if slices.Contains(names, "") {
		return nil
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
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
	text := fmt.Sprintf("locks, sessions or jobs that clients have released since the loss return too, because the log cannot show the removal of an absent key: check %s", cli.Count(keys, "key"))
	names := slices.SortedFunc(maps.Keys(likely), func(a, b string) int { return cmp.Or(likely[a]-likely[b], strings.Compare(a, b)) })
	if len(names) == 0 {
		u.tally.find(Finding{Text: text}.risking(Released, keys))
	}
	for part := range slices.Chunk(names, namesPerRisk) {
		u.tally.find(Finding{Text: text + ", above all " + strings.Join(part, " ") + ", where the log shows other removals"}.risking(Released, keys))
		text = "locks, sessions or jobs that clients have released since the loss return too (continued)"
		keys = 0
	}
}
