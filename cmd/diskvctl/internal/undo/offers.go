package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
)

// An operator runs what a plan prints. So a further command keeps the selection, and only adds the flags that solve conflicts.
// A second decision with those flags proves that it writes something. The same trial keeps the text of each conflict true.

// Offer is the command of a further plan, for keys that this one leaves alone.
type Offer struct {
	Purpose string `json:"purpose"`
	Command string `json:"command"`
}

// remedy has the flags that may solve a conflict.
type remedy struct{ merge, fields, partial bool }

// trial is what an undo with a remedy would do.
type trial struct {
	remedy
	writes    map[*entry]bool   // the conflicts that it writes, and whether that solves them
	gain      int               // those keys, and the elements that it merges into them
	obstacles map[*entry]remark // of the conflicts that it judges anew, and leaves
	skipsWork bool              // its merge may skip selected pops, so this plan cannot show what it writes
}

// try decides as an undo with a remedy would, and leaves the entries as they were. base is the graph of this plan.
func (u *Undo) try(r remedy, entries []*entry, base *graph) (t trial, _ error) {
	other := *u
	other.Merge, other.Fields, other.Partial, other.Force = r.merge, r.fields, r.partial, false
	t = trial{remedy: r, writes: map[*entry]bool{}, obstacles: map[*entry]remark{}}
	former := map[*entry]entry{}
	defer func() {
		for e, saved := range former {
			*e = saved
		}
	}()
	for _, e := range entries {
		if e.outcome != conflicts {
			continue
		}
		former[e] = *e
		if e.lost != nil {
			e.lost = new(*e.lost)
		}
		if err := other.judge(e); err != nil {
			return t, e.unreadable(err)
		}
	}
	g, err := other.graphOf(entries)
	if err != nil {
		return t, err
	}
	for run := range runs(entries) {
		var written []*entry
		for _, e := range run {
			_, judged := former[e]
			returns := e.outcome == writes && !g.leaves(e)
			if returns && e.unit != nil {
				written = append(written, e)
			}
			if e.outcome == conflicts {
				t.obstacles[e] = e.why
			} else if returns && (judged || base.leaves(e)) {
				t.add(e)
				t.skipsWork = t.skipsWork || r.merge && !u.Merge && !namesWrites(u.Selection) && len(e.popped) > 0
			}
		}
		if !r.partial && len(written) > 0 && !u.writer.fitsTransaction(written) {
			return trial{}, nil // that undo would refuse to begin
		}
	}
	return t, nil
}

// add records a conflict that the trial writes.
func (t *trial) add(e *entry) {
	t.writes[e] = !e.keepsGains
	t.gain++
	if e.merges {
		t.gain += e.lost.length()
	}
}

// leaves reports whether a key is a conflict, or is held back.
func (g *graph) leaves(e *entry) bool {
	n, found := g.keys[e]
	return e.outcome == conflicts || found && g.plan.Cause(n) != nil
}

// bestTrial returns the trial that returns the most with the fewest flags.
func (u *Undo) bestTrial(partial bool, entries []*entry, base *graph) (best trial, _ error) {
	hasFields := slices.ContainsFunc(entries, func(e *entry) bool { return e.fields != nil })
	tried := []remedy{{u.Merge, u.Fields, u.Partial}}
	for _, more := range []remedy{{}, {merge: true}, {fields: hasFields}, {merge: true, fields: hasFields}} {
		r := remedy{u.Merge || more.merge, u.Fields || more.fields, partial}
		if slices.Contains(tried, r) {
			continue
		}
		tried = append(tried, r)
		t, err := u.try(r, entries, base)
		if err != nil {
			return best, err
		}
		if t.gain > best.gain {
			best = t
		}
		best.obstacles = t.obstacles
	}
	return best, nil
}

// tryRemedies offers the flags that a trial has shown to work. It returns the function that corrects the advice in a conflict.
func (u *Undo) tryRemedies(entries []*entry, base *graph) (correct func(*entry), err error) {
	mayHelp := func(e *entry) bool { return base.leaves(e) && (e.outcome != conflicts || e.namesRemedy()) }
	if u.plan.shown || u.Overwrite || u.Into != "" || !slices.ContainsFunc(entries, mayHelp) {
		return func(*entry) {}, nil
	}
	u.writer.view = u.view
	plain, err := u.bestTrial(u.Partial, entries, base)
	if err != nil {
		return nil, err
	}
	u.offerRemedy(plain)
	widest, partial := plain, trial{}
	if !u.Partial && slices.ContainsFunc(entries, func(e *entry) bool { return mayHelp(e) && (!plain.writes[e] || e.outcome != conflicts) }) {
		widest, err = u.bestTrial(true, entries, base)
		if err != nil {
			return nil, err
		}
		partial, err = u.try(remedy{u.Merge, u.Fields, true}, entries, base)
	}
	if widest.gain > plain.gain {
		u.offerRemedy(widest)
	}
	return func(e *entry) {
		switch {
		case e.outcome != conflicts || !e.namesRemedy() || len(e.popped) > 0:
		case e.heldBy != needs.Member && partial.has(e):
		case e.heldBy != needs.Member:
			e.why = e.why.withoutLastClause()
		case plain.has(e), widest.has(e) && strings.Contains(e.why.format, "--partial"):
		case widest.has(e):
			e.why = say("its writes cannot return whole, so only %s returns what it has lost", strings.Join(widest.flags(), " "))
		default:
			e.why = cmp.Or(widest.obstacles[e], say(adviceInto))
		}
	}, err
}

// namesRemedy reports whether the text of a conflict recommends a flag that a trial can verify.
func (e *entry) namesRemedy() bool {
	return slices.ContainsFunc([]string{"--merge returns", "--fields returns", "--partial"}, func(advice string) bool { return strings.Contains(e.why.format, advice) })
}

func (t *trial) has(e *entry) bool {
	_, found := t.writes[e]
	return found
}

func (r remedy) flags() (flags []string) {
	if r.merge {
		flags = append(flags, "--merge")
	}
	if r.fields {
		flags = append(flags, "--fields")
	}
	if r.partial {
		flags = append(flags, "--partial")
	}
	return flags
}

// offerRemedy adds the command of a trial, if that writes a conflict.
func (u *Undo) offerRemedy(t trial) {
	purpose := "to solve " + cli.Count(len(t.writes), "conflict")
	if t.partial && !u.Partial || slices.Contains(slices.Collect(maps.Values(t.writes)), false) {
		purpose = "to undo " + cli.Count(len(t.writes), "conflict") + " at least in part"
	}
	if len(t.writes) == 0 || t.skipsWork {
		return
	}
	flags := t.flags()
	if t.merge && u.End != "" {
		flags = append(flags, "--end", u.End)
	}
	u.offers = append(u.offers, u.offer(purpose, u.Exact(), flags...))
}

// offer returns the command of a further plan.
func (o *Options) offer(purpose string, s *history.Selection, flags ...string) Offer {
	return Offer{Purpose: purpose, Command: strings.Join(slices.Concat(o.Command, s.Args(), flags), " ")}
}

// Offers returns the further commands: those that solve conflicts, and those that copy the queues which stay away. Call it after Plan.
func (u *Undo) Offers() []Offer {
	all := slices.Clone(u.offers)
	if u.Merge && u.Force {
		return all
	}
	prefixes := map[int][]string{}
	for _, q := range u.queues.away {
		prefixes[q.Counter.DB] = append(prefixes[q.Counter.DB], q.Prefix())
	}
	for _, db := range slices.Sorted(maps.Keys(prefixes)) {
		s := u.Exact()
		s.Keys = nil
		s.Prefixes = prefixes[db]
		if u.queues.severalDBs {
			s.DBs = []int{db}
		}
		all = append(all, u.offer(fmt.Sprint("for the copy of ", cli.Count(len(prefixes[db]), "queue")), s, "--into", "old:"))
	}
	return all
}

// HasWrites reports whether Apply would write a key, an index or a function library. Call it after Plan.
func (u *Undo) HasWrites() bool { return len(u.pending)+len(u.plan.definitions.pending) > 0 }
