package everycommand

import (
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
)

// plan has the calls of a command, and what the reference has answered to them.
type plan struct {
	command *command
	calls   []call
	suits   [][]*kind // for each call, the kinds on which it has succeeded; for a call without keys, missing
	errors  []string
}

// probe runs each call of a command on each kind, at the reference.
func (r *Rig) probe(c *command) *plan {
	p := &plan{command: c, calls: callsOf(c)}
	p.suits = make([][]*kind, len(p.calls))
	var keys keyMaker
	var cases []*testCase
	callOf := map[*testCase]int{}
	for i, words := range p.calls {
		for _, k := range kindsToProbe(c, words) {
			trial := &testCase{command: c, call: words, keys: keys.keysFor(uniform(words, k)), way: alone, place: atLeader}
			cases = append(cases, trial)
			callOf[trial] = i
		}
	}
	for _, s := range scenesOf(cases) {
		r.build(r.reference, s)
		var calls []call
		for _, trial := range s.cases {
			calls = append(calls, r.fill(r.reference.clients[atLeader], trial.words()))
		}
		for i, reply := range r.reference.clients[atLeader].pipeline(calls...) {
			p.note(callOf[s.cases[i]], s.cases[i], reply)
		}
	}
	return p
}

func kindsToProbe(c *command, words call) []*kind {
	switch {
	case len(words.keys()) == 0:
		return []*kind{missing}
	case listed(byChance, c): // the fields of an indexed hash differ in more than digits
		return slices.DeleteFunc(slices.Clone(kinds), func(k *kind) bool { return k.indexed })
	}
	return kinds
}

// uniform gives each key of a call the same kind.
func uniform(c call, k *kind) []*kind { return slices.Repeat([]*kind{k}, len(c.keys())) }

func (p *plan) note(call int, trial *testCase, reply resp.Value) {
	switch {
	case reply.Kind == resp.KindError && !slices.Contains(p.errors, string(reply.Str)):
		p.errors = append(p.errors, string(reply.Str))
	case reply.Kind == resp.KindError:
	case len(trial.keys) == 0:
		p.suits[call] = append(p.suits[call], missing)
	default:
		p.suits[call] = append(p.suits[call], trial.keys[0].kind)
	}
}

// check returns an error unless some call has succeeded on a value that can be on disk. A call without keys sees all kinds.
func (p *plan) check() error {
	for i, c := range p.calls {
		onDisk := slices.ContainsFunc(p.suits[i], func(k *kind) bool { return !k.inMemory })
		anyCounts := len(c.keys()) == 0 || listed(onlyInMemory, p.command)
		if onDisk || anyCounts && len(p.suits[i]) > 0 {
			return nil
		}
	}
	return fmt.Errorf("no call of %s succeeds on a value that can be on disk: see go doc ./tests/everycommand; the calls are %.30q, and the errors %.100q",
		strings.ToUpper(p.command.name), p.calls, p.errors)
}

// cases returns all cases of the command.
func (p *plan) cases() (all []*testCase) {
	var keys keyMaker
	for i, words := range p.calls {
		for _, assignment := range p.assignments(i) {
			all = append(all, p.casesFor(words, assignment, &keys)...)
		}
	}
	return append(all, p.waits(&keys)...)
}

// casesFor returns a case for each way and place. Those of a read share their keys, unless a write deletes them.
func (p *plan) casesFor(words call, assignment []*kind, maker *keyMaker) (all []*testCase) {
	var keys []key
	for _, w := range ways {
		for _, at := range places {
			if keys == nil || !p.command.readOnly() || w == betweenWrites {
				keys = maker.keysFor(assignment)
			}
			all = append(all, &testCase{command: p.command, call: words, keys: keys, way: w, place: at})
		}
	}
	return all
}

// assignments returns the combinations of kinds that the keys of a call get. nil stands for the first key once more.
func (p *plan) assignments(call int) (all [][]*kind) {
	c, suits := p.calls[call], p.suits[call]
	if len(c.keys()) == 0 {
		return [][]*kind{nil}
	}
	if call > 0 && slices.ContainsFunc(suits, isPlain) {
		suits = slices.DeleteFunc(slices.Clone(suits), func(k *kind) bool { return k.inMemory }) // an option meets only values that can be cold
	}
	for _, k := range kinds {
		if slices.Contains(suits, k) || call == 0 && !k.variant {
			all = append(all, uniform(c, k))
		}
	}
	if call == 0 || len(c.keys()) > len(p.calls[0].keys()) {
		for _, k := range suits {
			all = append(all, mixtures(c, k)...)
		}
	}
	return all
}

// isPlain reports whether a kind is the usual form of a type.
func isPlain(k *kind) bool { return !k.inMemory && !k.variant }

// mixtures returns the combinations in which one key of a call is missing, has another type, or is the same as the first.
func mixtures(c call, k *kind) (all [][]*kind) {
	n := len(c.keys())
	if n < 2 || !isPlain(k) && !k.indexed {
		return nil
	}
	otherType := text
	if k == text {
		otherType = list
	}
	for i := range n {
		for _, other := range []*kind{missing, otherType, nil} {
			mixed := uniform(c, k)
			mixed[i] = other
			if mixed[0] != nil {
				all = append(all, mixed)
			}
		}
	}
	return all
}
