package undo

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
)

// An operator runs what a plan prints. So a plan offers a further command only if it has found a key that this would write.

// Offer is the command of a further plan, for keys that this one leaves alone.
type Offer struct {
	Purpose string `json:"purpose"`
	Command string `json:"command"`
}

// offers counts the conflicts that one more flag would solve.
type offers struct{ merges, fields int }

// count counts a conflict, unless other keys could still hold it back.
func (o *offers) count(e *entry) {
	if e.unit != nil || e.swept || e.cut || len(e.popped) > 0 {
		return
	}
	if e.offersFields {
		o.fields++
	} else if e.offersMerge {
		o.merges++
	}
}

// limitAdvice corrects the advice for those of some keys whose merge another one would hold back.
func (u *Undo) limitAdvice(keys []*entry) {
	stays := func(e *entry) bool {
		return e.outcome == conflicts && !e.offersMerge && !e.offersFields && e.heldBy == needs.Member
	}
	if u.Partial || !slices.ContainsFunc(keys, stays) {
		return
	}
	for _, e := range keys {
		if e.offersMerge && (e.unit != nil || isQueueType(e.lostType)) {
			e.why = say("another key of its write stays, so only --merge --partial returns its lost elements")
		}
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
func (u *Undo) Offers(applies bool) (all []Offer) {
	if !applies {
		all = u.offerWithoutRoutine()
	}
	all = append(all, u.plan.offerSkipped(&u.Options)...)
	var flags []string
	if u.Merge || u.offers.merges > 0 {
		flags = append(flags, "--merge")
	}
	if u.Fields || u.offers.fields > 0 {
		flags = append(flags, "--fields")
	}
	if u.Partial {
		flags = append(flags, "--partial")
	}
	if n := u.offers.merges + u.offers.fields; n > 0 {
		all = append(all, Offer{"to solve " + cli.Count(n, "conflict"), u.command(u.Exact(), flags...)})
	}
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
