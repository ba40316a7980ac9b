package undo

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/undo/internal/family"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
)

// A selection can be wrong in two ways: it takes work back, or it skips an accident. So a plan counts the selected writes that are
// routine, and all skipped ones. Each count has the flag that reverses the guess for its shape. See shapes.go.

// shapeCount counts some writes of one shape.
type shapeCount struct {
	id        shapeID
	writes    int
	first     *Write
	addr      string   // of the client of the first one
	families  []string // of their first keys
	flushes   bool     // so they are no work, however often they recur
	doubtful  bool     // a skipped one may be a mistake, or a selected one is by several connections, or by one that does other work
	handsOver bool     // a selected write has added jobs that a skipped one has removed; see handovers.go
	shared    bool     // by several connections
	removes   bool     // one has done more than overwrite; unknown for skipped ones
	twin      bool     // it also counts the shape that has the deleterBit; see joinTwins

	// Only for the losses that a selection leaves out:
	last           *Write
	outside        bool // one is in a key that the selection lacks
	otherClient    bool // one is by a connection that --client leaves out
	identified     bool // the log tells their author from other connections
	inRange        bool // one lies between the bounds of the selection
	distant        bool // one does not adjoin the selected range
	amidWork       bool // their author has made harmless writes between them
	harmlessBefore int  // see author.harmless, at the first one
}

// namesPerRisk is the most shapes or families that one line lists. The others follow in further lines.
const namesPerRisk = 8

// shapeCounts counts writes by their shapes.
type shapeCounts map[shapeID]*shapeCount

// add counts a write, and returns the count of its shape.
func (all shapeCounts) add(v *visit) *shapeCount {
	id := v.shape
	count := all[id]
	if count == nil {
		count = &shapeCount{id: id, first: v.described(), addr: v.Client.Addr}
		all[id] = count
	}
	count.writes++
	count.shared = count.shared || v.Client.Addr != count.addr
	if count.writes > sampledKeys {
		return count
	}
	for _, c := range slices.SortedFunc(v.sample, removedFirst) {
		count.flushes = count.flushes || c.Flushed
		name := string(family.Append(nil, c.Key, family.ByNumbers))
		if !slices.Contains(count.families, name) {
			count.families = append(count.families, name)
		}
	}
	return count
}

// join adds another count.
func (all shapeCounts) join(c *shapeCount) {
	sum := *c
	if known := all[c.id]; known != nil {
		sum = *slices.MinFunc([]*shapeCount{known, c}, func(a, b *shapeCount) int { return a.first.origin.Compare(b.first.origin) })
		sum.writes = known.writes + c.writes
		sum.shared = true
		sum.outside = known.outside || c.outside
		sum.otherClient = known.otherClient || c.otherClient
		sum.distant = known.distant || c.distant
		sum.last = known.last
		if cmp.Or(known.last.Time.Compare(c.last.Time), known.last.origin.Compare(c.last.origin)) < 0 {
			sum.last = c.last
		}
	}
	all[c.id] = &sum
}

// joinTwins counts the deletions of one connection as one shape, although it has only deleted at first, and has then done more.
func (all shapeCounts) joinTwins() {
	for id, early := range all {
		late := all[id&^deleterBit]
		if late == nil || late == early || early.shared || early.first.Client != late.first.Client {
			continue
		}
		late.twin = true
		late.writes += early.writes
		late.first = early.first
		late.outside = late.outside || early.outside
		late.otherClient = late.otherClient || early.otherClient
		late.distant = late.distant || early.distant
		delete(all, id)
	}
}

// ids returns the shape as a value of --skip or --include.
func (c *shapeCount) ids() []string {
	if c.twin {
		return []string{c.id.String(), (c.id | deleterBit).String()}
	}
	return []string{c.id.String()}
}

func removedFirst(a, b history.Change) int {
	switch {
	case a.After.Exists() == b.After.Exists():
		return bytes.Compare(a.Key, b.Key)
	case a.After.Exists():
		return 1
	}
	return -1
}

// sorted returns the rarest shape first, because that is most likely an accident.
func (all shapeCounts) sorted() []*shapeCount {
	return slices.SortedFunc(maps.Values(all), func(a, b *shapeCount) int {
		return cmp.Or(a.writes-b.writes, a.first.origin.Compare(b.first.origin), cmp.Compare(a.id, b.id))
	})
}

func (c *shapeCount) String() string {
	var names []string
	for _, name := range c.families {
		names = append(names, history.Quote([]byte(name)))
	}
	return fmt.Sprintf("%d %s on %s, first in %s by %s", c.writes, c.first.name, strings.Join(names, " "), c.first.Place(), c.first.Author())
}

func writesOf(counts []*shapeCount) (writes int) {
	for _, c := range counts {
		writes += c.writes
	}
	return writes
}

// idsOf returns some shapes as values of --skip or --include.
func idsOf(counts []*shapeCount) (ids []string) {
	for _, c := range counts {
		ids = append(ids, c.ids()...)
	}
	return ids
}

// describeShapes describes some shapes, each with its flag.
func describeShapes(flag string, counts []*shapeCount) (list []string) {
	for _, c := range counts {
		list = append(list, fmt.Sprintf("%v (%s %v)", c, flag, strings.Join(c.ids(), ",")))
	}
	return list
}

// listing returns a risk with a list after its text, in as many lines as that needs. Only the first one has the count.
func (f Finding) listing(list []string) (lines []Finding) {
	for part := range slices.Chunk(list, namesPerRisk) {
		line := f
		if len(lines) > 0 {
			line.Text += " (continued)"
			line.Count = 0
		}
		line.Text += ": " + strings.Join(part, "; ")
		lines = append(lines, line)
	}
	return lines
}

// shapeRisks returns a risk for each shape. From the fourth on they share one, so that the plan stays short.
func shapeRisks(risk Risk, text, flag string, counts []*shapeCount) (risks []Finding) {
	const lines = 4
	for len(counts) > 0 {
		n := 1
		if len(risks) == lines-1 {
			n = len(counts)
		}
		risks = append(risks, Finding{Text: text}.risking(risk, writesOf(counts[:n])).listing(describeShapes(flag, counts[:n]))...)
		counts = counts[n:]
	}
	return risks
}

// routineWrites returns the selected writes that are routine. An operator who has named the author of one shape has left no doubt,
// unless that name stands for several connections, or for one that does other work.
// If a search finds several shapes, those of an application count too: it releases a lock only once, and logs each session out only once.
// --include leaves no doubt either, unless the shape recurs between harmless writes, or other connections may overwrite with it.
func (u *Undo) routineWrites() []*shapeCount {
	f := &u.plan.work
	if len(u.pending) == 0 {
		return nil
	}
	named := len(f.selected) == 1 && namesWrites(u.plan.selection)
	searches := len(f.selected) > 1 && u.plan.selection.SeeksRemovals() && !namesWrites(u.plan.selection)
	return slices.DeleteFunc(f.selected.sorted(), func(c *shapeCount) bool {
		included := slices.Contains(f.include, c.id.String())
		if included && u.plan.removals.amidWork[c.id] {
			return c.flushes
		}
		routine := f.routines.has(c.id) && (!named || c.doubtful) || searches && c.doubtful
		catchesOthers := c.shared && !c.removes && f.routines.has(c.id) // an application may overwrite with the same shape
		return !routine || c.flushes || included && !catchesOthers
	})
}

// noteRoutine tells of the selected writes that may be work.
func (u *Undo) noteRoutine() {
	const text = "these selected writes recur like routine work; if they are no mistake, jobs run again, locks or sessions return, or updates are lost"
	u.tally.findAll(shapeRisks(Routine, text, "--skip", u.routineWrites()))
}

// noteMixed tells of a selection with several shapes or connections, because only some of them may be the mistake.
func (u *Undo) noteMixed() {
	f, routine := &u.plan.work, u.routineWrites()
	undecided := slices.DeleteFunc(f.selected.sorted(), func(c *shapeCount) bool { return slices.Contains(f.include, c.id.String()) })
	others := slices.DeleteFunc(slices.Clone(undecided), func(c *shapeCount) bool { return slices.Contains(routine, c) })
	var parts []string
	if len(undecided) > 1 && len(others) > 0 {
		parts = describeShapes("--skip", others)
	}
	var busiest string
	connections, most := 0, 0
	for name, a := range u.plan.removals.authors {
		connections += min(a.taken, 1)
		if addr := name.host + name.port; a.taken > most || a.taken == most && addr < busiest {
			busiest, most = addr, a.taken
		}
	}
	if connections > len(f.selected) && len(f.selected) > 0 && !namesWrites(u.plan.selection) { // so --skip cannot separate them
		parts = append(parts, fmt.Sprintf("%d connections have sent them, and --client %s selects the busiest, with %s", connections, history.ShellWord(busiest), cli.Count(most, "write")))
	}
	if len(parts) > 0 && len(u.pending) > 0 {
		const text = "the selection has different writes, and takes back also those that were no mistake"
		u.tally.findAll(Finding{Text: text}.risking(Mixed, writesOf(f.selected.sorted())).listing(parts))
	}
}

// noteSkipped tells of the skipped writes.
func (p *plan) noteSkipped() {
	const text = "these writes look like work, and are skipped; if they are a mistake, what they have removed stays away"
	doubtful, certain := p.work.skippedWrites()
	const nowhere = "these writes look like work, and are skipped, but the undo takes back the writes that have stored their jobs elsewhere, " +
		"so those jobs may end up in no key"
	var handovers, others []*shapeCount
	for _, c := range doubtful {
		if c.handsOver {
			handovers = append(handovers, c)
		} else {
			others = append(others, c)
		}
	}
	p.notes = append(p.notes, shapeRisks(Skipped, nowhere, "--include", handovers)...)
	p.notes = append(p.notes, shapeRisks(Skipped, text, "--include", others)...)
	if len(certain) > 0 {
		p.note(Note, "%s", remarkOnSkipped(certain))
	}
}

func remarkOnSkipped(counts []*shapeCount) string {
	return fmt.Sprintf("the selection skips %s as work: %s", cli.Count(writesOf(counts), "write"), strings.Join(describeShapes("--include", counts), "; "))
}

// skippedWrites divides the skipped shapes into those that may be a mistake, and the others.
func (f *workFilter) skippedWrites() (doubtful, certain []*shapeCount) {
	for _, c := range f.skipped.sorted() {
		if c.doubtful || c.handsOver {
			doubtful = append(doubtful, c)
		} else {
			certain = append(certain, c)
		}
	}
	return doubtful, certain
}

// explainEmpty tells of the writes that an empty selection leaves out, or returns "". The offers include them.
func (p *plan) explainEmpty(o *Options) (string, []Offer) {
	var parts []string
	if skipped := slices.Concat(p.work.skippedWrites()); len(skipped) > 0 {
		parts = append(parts, remarkOnSkipped(skipped))
	}
	risks, offers := p.stillExpiring(o)
	for _, risk := range risks {
		parts = append(parts, risk.Text)
	}
	return strings.Join(parts, "; "), append(p.offerSkipped(o), offers...)
}

// offerSkipped returns the command that includes the doubtful writes, if there are any. It keeps the whole range of the selection.
func (p *plan) offerSkipped(o *Options) []Offer {
	doubtful, _ := p.work.skippedWrites()
	if len(doubtful) == 0 {
		return nil
	}
	return []Offer{o.offer("to include "+cli.Count(writesOf(doubtful), "skipped write"), p.selection, o.including(doubtful...))}
}

// offerWithoutRoutine returns the command that leaves the routine writes out, if it has any others.
func (u *Undo) offerWithoutRoutine() []Offer {
	routine := u.routineWrites()
	if len(routine) == 0 || len(routine) == len(u.plan.work.selected) {
		return nil
	}
	next := u.including()
	next.Skip = idsOf(routine)
	offer := u.offer("to leave out "+cli.Count(writesOf(routine), "routine write"), u.plan.selection, next)
	offer.proven = u.hasKeyApartFrom(offer.options.Skip)
	return []Offer{offer}
}

// hasKeyApartFrom reports whether a pending key depends on nothing but one write, which has none of some shapes.
// Skipped writes count as later ones, and may make every other key a conflict.
func (u *Undo) hasKeyApartFrom(shapes []string) bool {
	return slices.ContainsFunc(u.pending, func(e *entry) bool {
		alone := e.unit == nil && e.queue == nil && !isMergeable(e.before) && e.last != nil && e.last.moment == e.first.moment
		return alone && !e.revived && !slices.Contains(shapes, e.first.shape.String())
	})
}

// decidingFlags returns the flags of this plan that a further one repeats. It has no --force, which needs a new decision.
func (o *Options) decidingFlags() (flags []string) {
	names := []string{"--merge", "--fields", "--overwrite", "--partial"}
	for i, given := range []bool{o.Merge, o.Fields, o.Overwrite, o.Partial} {
		if given {
			flags = append(flags, names[i])
		}
	}
	if o.Into != "" {
		flags = append(flags, "--into", history.ShellWord(o.Into))
	}
	return flags
}
