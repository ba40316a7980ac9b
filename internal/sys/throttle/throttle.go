// Package throttle slows background work down while a member has requests to serve.
package throttle

import (
	"sync/atomic"
	"time"

	"diskv/internal/sys/vfs"
)

const (
	// restFor is the ratio of sleep to work.
	restFor = 2
	// restAfter is the minimum work between two sleeps. Shorter sleeps would last longer
	// than requested.
	restAfter = 2 * time.Millisecond
	// longestRest bounds the sleep after one slow disk operation.
	longestRest = 100 * time.Millisecond
	// calmAfter is the time without activity after which the work runs at full speed.
	calmAfter = 100 * time.Millisecond
)

// Activity counts the replies and log records of a member. Any goroutine may use it.
type Activity struct {
	atomic.Uint64
	// Commit is the leader's commit index. It shows the load of a group to a member that takes no part yet.
	Commit atomic.Uint64
	// Syncing is true while records wait for the disk. The counts then stand still, but not for lack of requests.
	Syncing atomic.Bool
	// Hurried is true while the work must run at full speed: memory is short, or new data outruns a snapshot.
	Hurried atomic.Bool
}

// Pacer returns a function that one task calls between its steps. Beside any activity the task
// sleeps twice as long as it works, and so takes at most a third of one core and of the disk's time.
// A nil Activity never ceases.
func (a *Activity) Pacer() (step func()) {
	p, rested := pacer{activity: a}, time.Now()
	return func() {
		if work := time.Since(rested); work >= restAfter {
			time.Sleep(p.rest(work))
			rested = time.Now()
		}
	}
}

// FS returns a file system for one task, whose reads and writes are the steps of a [Activity.Pacer].
func (a *Activity) FS(fsys vfs.FS) vfs.FS {
	step := a.Pacer()
	return vfs.Hook(func(op *vfs.Op) error {
		if op.Kind&(vfs.OpRead|vfs.OpWrite) != 0 {
			step()
		}
		return nil
	}).FS(fsys)
}

// pacer is the state of one task.
type pacer struct {
	activity *Activity
	seen     uint64        // the last count
	calm     time.Duration // since it has changed
}

// rest returns the sleep after some work.
func (p *pacer) rest(work time.Duration) time.Duration {
	if p.activity != nil {
		if p.activity.Hurried.Load() {
			return 0
		}
		count := p.activity.Load() + p.activity.Commit.Load()
		if count != p.seen || p.activity.Syncing.Load() {
			p.seen, p.calm = count, 0
		} else {
			p.calm += work
			if p.calm >= calmAfter {
				return 0
			}
		}
	}
	return min(restFor*work, longestRest)
}
