package undo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
)

// An operator runs what a plan prints. So a plan offers a further command only if it has found a key that this would write.
// For a flag that solves conflicts, it decides a second time, with that flag. The same trial corrects the advice in each conflict.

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
			skipsWork := r.merge && !u.Merge && len(e.popped) > 0 // so its selection would differ
			if e.outcome == conflicts {
				t.obstacles[e] = e.why
			} else if returns && (judged || base.leaves(e)) && !skipsWork {
				t.add(e)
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
		t.gain += len(e.lost.elements)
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
	u.offer(plain)
	widest, partial := plain, trial{}
	if !u.Partial && slices.ContainsFunc(entries, func(e *entry) bool { return mayHelp(e) && (!plain.writes[e] || e.outcome != conflicts) }) {
		widest, err = u.bestTrial(true, entries, base)
		if err != nil {
			return nil, err
		}
		partial, err = u.try(remedy{u.Merge, u.Fields, true}, entries, base)
	}
	if widest.gain > plain.gain {
		u.offer(widest)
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

func (r remedy) flags() []string {
	return (&Options{Merge: r.merge, Fields: r.fields, Partial: r.partial}).decidingFlags()
}

// offer adds the command of a trial, if that writes a conflict.
func (u *Undo) offer(t trial) {
	purpose := "to solve " + cli.Count(len(t.writes), "conflict")
	if t.partial && !u.Partial || slices.Contains(slices.Collect(maps.Values(t.writes)), false) {
		purpose = "to undo " + cli.Count(len(t.writes), "conflict") + " at least in part"
	}
	if len(t.writes) > 0 {
		u.offers = append(u.offers, Offer{purpose, u.command(u.Exact(), t.flags()...)})
	}
}

// command returns the command line of a plan with a selection and some flags.
func (o *Options) command(s *history.Selection, flags ...string) string {
	if o.End != "" && slices.Contains(flags, "--merge") {
		flags = append(flags, "--end", o.End)
	}
	return strings.Join(slices.Concat(o.Command, s.Args(), flags), " ")
}

// Offers returns the further commands. Call it after Plan. If Apply follows, it is too late to leave writes out.
func (u *Undo) Offers(ctx context.Context, applies bool) (all []Offer) {
	if !applies {
		all = u.offerWithoutRoutine(ctx)
	}
	all = append(all, u.plan.offerSkipped(&u.Options)...)
	all = append(all, u.offers...)
	if u.Merge && u.Force {
		return all
	}
	prefixes := map[int][]string{}
	for _, q := range u.queues.away {
		prefixes[q.Counter.DB] = append(prefixes[q.Counter.DB], "--prefix "+history.ShellWord(q.Prefix()))
	}
	for _, db := range slices.Sorted(maps.Keys(prefixes)) {
		s := u.Exact()
		s.Keys = nil
		s.Prefixes = nil
		if u.queues.severalDBs {
			s.DBs = []int{db}
		}
		all = append(all, Offer{fmt.Sprint("for the copy of ", cli.Count(len(prefixes[db]), "queue")), u.command(s, append(prefixes[db], "--into old:")...)})
	}
	return all
}

// HasWrites reports whether Apply would write a key, an index or a function library. Call it after Plan.
func (u *Undo) HasWrites() bool { return len(u.pending)+len(u.plan.definitions.pending) > 0 }
