package sim

import (
	"slices"

	"diskv/internal/release"
	"diskv/tests/support/bag"
)

// Some markers reach their list as the elements of an undo do: they are built under another name, and DISKV.MERGE moves them.
// The checks of a list apply.

const buildAndMerge = "redis.call('RPUSH', KEYS[2], ARGV[1]) redis.call('DISKV.MERGE', KEYS[1], KEYS[2], 'RIGHT', 'LEN', 1) " +
	"return redis.call('LLEN', KEYS[1])"

// chooseMerge lets each third append to a list be a merge.
func (w *world) chooseMerge(op *operation) {
	appends := op.verb == verbAppend && op.bag == bag.List && op.module == noModule
	tooOld := slices.ContainsFunc(w.stores, func(g *group) bool { return g.level < release.Merges })
	op.merges = appends && !tooOld && op.number%3 == 0
	if op.merges {
		w.mark("marker merged into a list")
	}
}

func (o *operation) mergeArgs() []string {
	return []string{"EVAL", buildAndMerge, "2", o.key, "{" + o.key + "}draft", o.arg}
}
