package effect

import (
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/rdb"
)

// The feed has each change of a definition once: as a command if the replicas can execute it, and otherwise within a PING
// ([indexdef.Wrap]). Redis has indexes only in database 0. valkey-search has them everywhere, but only FT.CREATE and FT.DROPINDEX.

// valkeyCommands has the names that valkey-search knows.
var valkeyCommands = map[string]string{indexdef.Create: "FT.CREATE", indexdef.Drop: "FT.DROPINDEX"}

// IndexFeatures returns what a replica needs for the indexes of a database, in a feed for a dialect and some modules. It is 0 if
// only diskv gets them.
func IndexFeatures(db int, d rdb.Dialect, modules rdb.Features) rdb.Features {
	if db != 0 && !d.IsValkey() {
		return 0
	}
	return (rdb.Indexes | rdb.RedisIndexes) &^ d.Absent(modules)
}

// UseModules takes the setting replica-modules for the following batches.
func (r *Recorder) UseModules(modules rdb.Features) { r.modules = modules }

// IndexChanged records a command of package indexdef. whole returns the index that it concerns.
func (r *Recorder) IndexChanged(db uint8, args [][]byte, whole func() indexdef.Definition) {
	name, needs := string(args[0]), IndexFeatures(int(db), r.dialect, r.modules)
	if needs == rdb.Indexes && name == indexdef.Alter {
		d := whole()
		r.IndexChanged(db, indexdef.Command(indexdef.Drop, d.Name), whole)
		r.DefineIndex(d)
		return
	}
	if needs == rdb.Indexes {
		name = valkeyCommands[name]
	}
	if needs == 0 || name == "" {
		r.command(db, "PING", indexdef.Wrap(args))
		return
	}
	for feature := range needs.Each() {
		r.Use(feature, func() string { return whole().String() })
	}
	r.command(db, name, args[1:]...)
}

// DefineIndex records the commands that create an index at the replicas that lack it.
func (r *Recorder) DefineIndex(d indexdef.Definition) {
	for _, args := range d.Commands() {
		r.IndexChanged(uint8(d.DB), args, func() indexdef.Definition { return d })
	}
}
