package kv

import (
	"slices"

	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// A worker that cannot renew its lock loses it, and its job runs a second time. Many locks are renewed by SET, which Redis counts as
// growth. From [release.DrainingWorkers] on, such a *renewal* passes like a move: it gives a new deadline to a short string that has
// one, and leaves the value no larger.

// maxRenewed is the size of the longest value of a renewal. It belongs to the log format.
const maxRenewed = 1 << 10

var deadlineOptions = []string{"ex", "px", "exat", "pxat"}

// renewedValue returns the value of a command that has the form of a renewal.
func renewedValue(spec *Spec, args [][]byte) (value []byte, ok bool) {
	const mostArgs = 8
	has := func(names ...string) bool {
		return slices.ContainsFunc(args[3:], func(arg []byte) bool {
			return slices.Contains(names, lowerName(arg))
		})
	}
	switch {
	case len(args) < 4 || len(args) > mostArgs:
		return nil, false
	case spec.Name == "setex" || spec.Name == "psetex":
		value = args[3]
	case spec.Name == "set" && has(deadlineOptions...) && !has("nx"):
		value = args[2]
	default:
		return nil, false
	}
	return value, len(value) <= maxRenewed
}

// mayRenew reports whether only the state can tell if a command is growth or a renewal.
func (p *Prepared) mayRenew() bool {
	if p.spec == nil {
		return false
	}
	_, ok := renewedValue(p.spec, p.Command.Args)
	return ok
}

// renews reports whether a command in a database is a renewal.
func (s *Store) renews(db *keyspace.Database, spec *Spec, args [][]byte) bool {
	value, ok := renewedValue(spec, args)
	if !ok || !s.has(release.DrainingWorkers) {
		return false
	}
	old, present := db.Get(shard.Of(args[1]), args[1])
	return present && old.Kind() == TypeString && old.Expiry() > s.now() && len(value) <= old.ValueLen()
}
