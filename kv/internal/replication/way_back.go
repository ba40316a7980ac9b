package replication

import (
	"cmp"
	"fmt"

	"diskv/internal/redis/rdb"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/switchover"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// One JSON document ends the link of an old primary without that module, and with it the way back. A guarded move refuses
// such a write instead. Many commands can make one, such as RESTORE or a script, so the guard looks at the result. The feed
// alone would not do, because it may be off while the old primary is down.

// GuardsWayBack reports whether logged commands must pass [Feed.GuardWayBack].
func (l *Link) GuardsWayBack() bool { return l.Move.Guarded && l.Move.Phase == switchover.Switched }

// GuardWayBack abandons a command that has stored what rdb-dialect and replica-modules rule out. The store then undoes it,
// with its whole transaction or script. The feed may be off.
func (f *Feed) GuardWayBack(c *command.Call, before, after *program.Set) {
	if c.Budget.Overdrawn() {
		return
	}
	dialect := cmp.Or(rdb.Dialect(c.Settings.Dialect), rdb.Redis70)
	lacking := dialect.Lacks()&rdb.Essential | dialect.Absent(Modules(c.Settings))
	by, feature := changedKeyWith(c, lacking)
	if feature == 0 && before != after {
		by, feature = newLibraryWith(before, after, lacking)
	}
	if feature == 0 && f.On() { // a key or an expiry that the command has deleted again
		by, feature = f.recorder.FirstStored(lacking)
	}
	if feature != 0 {
		c.Budget.Abandon(fmt.Sprintf(verdict.ClosesWayBackFormat, by, feature))
	}
}

// changedKeyWith names the first changed key that has one of some features now.
func changedKeyWith(c *command.Call, features rdb.Features) (by string, feature rdb.Features) {
	for change := range c.Space.Journal.All() {
		if change.Undo != nil || change.Vacated != nil {
			continue
		}
		key := change.Before.Key()
		c.Budget.Pass(work.Key + len(key))
		it, exists := change.DB.Get(shard.Of(key), key)
		if !exists {
			continue
		}
		feature = rdb.FeatureOfType(uint8(it.Kind()))
		if it.HasDates() {
			feature = rdb.FieldDates
		}
		if feature&features != 0 {
			return it.DescribeAt(c.Level, change.DB.Number), feature
		}
	}
	return "", 0
}

func newLibraryWith(before, after *program.Set, features rdb.Features) (by string, feature rdb.Features) {
	for l := range after.Libraries {
		if old := before.Library(l.Name); old != nil && old.Source == l.Source {
			continue
		}
		if used := LibraryFeatures(l) & features; used != 0 {
			return DescribeLibrary(l), used
		}
	}
	return "", 0
}
