package deletions

import (
	"slices"
	"time"
)

// An operator may undo a loop while it pauses between two batches. Its rest can be too small for a mass deletion of its own,
// and nobody would hear that keys are missing again. So a program remembers what it was deleting, and more of that is announced at once.

// undoneRun is what remains of an announced run after its undo. Its zero value matches no write.
type undoneRun struct {
	parts    parts         // those with a loss
	until    time.Duration // the end of its pause
	deleters bool          // its connections have only deleted
	lone     bool          // it had one write
}

// remember takes an announced run that is undone. A short rest of an earlier run keeps the parts of that one.
func (u *undoneRun) remember(r *run, deleters bool) {
	lossy := slices.DeleteFunc(r.parts, func(p part) bool { return p.lost <= fewWrites })
	if len(lossy) > 0 {
		*u = undoneRun{parts: lossy, deleters: deleters, lone: r.lone}
	} else if r.begunAt > u.until {
		return
	}
	u.until = r.massAt + pause
}

// isResumedBy reports whether a write deletes more of the same keys, from the same connections.
func (u *undoneRun) isResumedBy(write *Write, e *Effect) bool {
	if len(u.parts) == 0 || write.Time > u.until || e.Taken > 0 {
		return false
	}
	l := e.worst()
	name := e.names[l.nameFrom:l.nameTo]
	kind, key := kindOf(name), patternOf(string(name), l.wholeName)
	return slices.ContainsFunc(u.parts, func(p part) bool {
		sameKeys := p.merged && p.pattern.covers(key) || !p.merged && p.kind == kind
		return sameKeys && (p.areOnlyOf(write) || u.admitsConnection(&p, write))
	})
}

// admitsConnection reports whether a part may go on with a new connection, as a shell loop or a pool does.
func (u *undoneRun) admitsConnection(p *part, write *Write) bool {
	if u.deleters {
		return !u.lone && write.Client.IsDeleter()
	}
	return p.manyConnections
}
