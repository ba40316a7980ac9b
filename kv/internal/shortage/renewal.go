package shortage

import (
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// A worker that cannot renew its lock loses it, and its job runs a second time. Many locks are renewed by SET, which Redis counts as
// growth. From [release.DrainingWorkers] on, such a *renewal* passes like a move: it gives a new deadline to a short string that has
// one, and leaves the value no larger.

// maxRenewed is the size of the longest value of a renewal. It belongs to the log format.
const maxRenewed = 1 << 10

var deadlineOptions = []string{"EX", "PX", "EXAT", "PXAT"}

// renewedValue returns the value of a command that has the form of a renewal.
func renewedValue(spec *command.Spec, args [][]byte) (value []byte, ok bool) {
	const mostArgs = 8
	has := func(names ...string) bool {
		return slices.ContainsFunc(args[3:], func(arg []byte) bool {
			return slices.ContainsFunc(names, func(name string) bool { return command.Is(arg, name) })
		})
	}
	switch {
	case len(args) < 4 || len(args) > mostArgs:
		return nil, false
	case spec.Name == "setex" || spec.Name == "psetex":
		value = args[3]
	case spec.Name == "set" && has(deadlineOptions...) && !has("NX"):
		value = args[2]
	default:
		return nil, false
	}
	return value, len(value) <= maxRenewed
}

// MayRenew reports whether only the state can tell if a command is growth or a renewal.
func MayRenew(spec *command.Spec, args [][]byte) bool {
	_, ok := renewedValue(spec, args)
	return ok
}

// renews reports whether a command in a database is a renewal. now is the log time in ms.
func renews(db *keyspace.Database, now int64, spec *command.Spec, args [][]byte) bool {
	value, ok := renewedValue(spec, args)
	if !ok {
		return false
	}
	old, present := db.Get(shard.Of(args[1]), args[1])
	return present && old.Kind() == keyspace.TypeString && old.Expiry() > now && len(value) <= old.ValueLen()
}
