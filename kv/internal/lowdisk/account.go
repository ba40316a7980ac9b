// Package lowdisk bounds the space that the calls of scripts take on a low disk.
//
// A worker's script must get into the log, so that a queue can drain. A producer's script may look the same up to its first write, and is
// refused only in the log, or adds far more than it has removed. So each member counts such calls while it applies them. When they have
// taken [Share] bytes, the member bars the scripts that have caused that. All others go on.
package lowdisk

import "slices"

const (
	// Share is the number of bytes that refused and growing calls may take in all.
	Share = 4 << 20
	// tolerated is the number of bytes that a script may have taken without being barred. A worker may meet one large result.
	tolerated = 64 << 10
	// The arguments of a worker's call, and the growth of the keys by it, that cost nothing.
	usualArguments, usualGrowth = 2 << 10, 1 << 10
	// maxScripts bounds the table. Each call of a further script counts as its first.
	maxScripts = 4096
)

// Script is a script or function of a call.
type Script struct {
	Name        string // its hash, or the name of a function
	SourceBytes int    // 0 unless the call has the source
	Unknown     bool   // the group has not stored it
}

// Call describes a logged call after its run.
type Call struct {
	Bytes   int   // in the log
	Growth  int64 // of the keys; negative if they have shrunk
	Refused bool  // for the disk, as a whole or in a part that the script has ignored
}

// cost returns the bytes of a call that no worker needs.
func (c Call) cost(scripts []Script) int64 {
	if c.Refused {
		return int64(c.Bytes)
	}
	arguments := c.Bytes
	for _, s := range scripts {
		arguments -= s.SourceBytes
	}
	return max(int64(arguments-usualArguments)+min(c.Growth, 0), c.Growth-usualGrowth, 0)
}

// Account has the costs since a disk became low. The zero value has none.
type Account struct {
	total      int64
	firstCalls int64 // the part of total for the first call of each script
	byScript   map[string]int64
}

// Charge counts a call against each of its scripts.
func (a *Account) Charge(scripts []Script, call Call) {
	cost := call.cost(scripts)
	if cost == 0 {
		return
	}
	if a.byScript == nil {
		a.byScript = make(map[string]int64)
	}
	a.total += cost
	if slices.ContainsFunc(scripts, func(s Script) bool { return a.byScript[s.Name] == 0 }) {
		a.firstCalls += cost
	}
	for _, s := range scripts {
		if a.byScript[s.Name] > 0 || len(a.byScript) < maxScripts {
			a.byScript[s.Name] += cost
		}
	}
}

// Bars reports whether a call with a size in bytes must stay out of the log. Some programs make a new source for each call. If
// those have taken half of the share, only short new sources pass, such as an operator's deletion.
func (a *Account) Bars(scripts []Script, bytes int) bool {
	barsUnknown := a.firstCalls >= Share/2 && bytes > usualGrowth
	return a.total >= Share && slices.ContainsFunc(scripts, func(s Script) bool {
		return a.byScript[s.Name] > tolerated || s.Unknown && barsUnknown
	})
}
