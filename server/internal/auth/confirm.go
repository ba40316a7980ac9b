package auth

import (
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/server/internal/barrier"
)

// Interval is the time between two questions for the users.
const Interval = 20 * time.Millisecond

// await waits for a limited time until the roster meets a condition, or stop closes.
func (u *Users) await(limit time.Duration, stop <-chan struct{}, done func(*Roster) bool) bool {
	deadline := time.Now().Add(limit)
	for r := u.Roster(); !done(r); r = u.Roster() {
		select {
		case <-r.replaced:
		case <-time.After(time.Until(deadline)):
			return false
		case <-stop:
			return false
		case <-u.ended:
			return false
		case <-u.closed:
			return false
		}
	}
	return true
}

// Patience is the longest time that a client waits for newer users.
func (u *Users) Patience() time.Duration { return u.opts.Replica.RequestTimeout / 4 }

// AwaitVersion reports whether the roster gets a version of the users within [Users.Patience].
func (u *Users) AwaitVersion(version int64) bool {
	return u.await(u.Patience(), nil, func(r *Roster) bool { return r.Applied.Version >= uint64(version) })
}

// Sync waits until a follower has all edits of the users that were acknowledged before
// the call. Without an answer of the leader, the applied users stay in force.
func (u *Users) Sync() {
	if !u.leading.Load() {
		u.Confirm(nil)
	}
}

// Confirm is Sync for any member, because a leader may be deposed without knowing
// it. It returns false if stop closes before the question.
func (u *Users) Confirm(stop <-chan struct{}) bool {
	if u.opts.Shardmaster() && u.opts.ClusterSecret == "" {
		return true
	}
	return u.questions.await(stop)
}

// ConfirmedSince reports whether the roster has all edits that were acknowledged before an uptime.
func (u *Users) ConfirmedSince(uptime time.Duration) bool {
	return u.questions.answeredSince(uptime)
}

// AwaitConfirmation waits until ConfirmedSince holds, for as long as a forwarded command waits for a leader.
func (u *Users) AwaitConfirmation(uptime time.Duration) bool {
	deadline := time.Now().Add(2 * u.opts.Replica.RequestTimeout)
	for u.Confirm(nil); !u.ConfirmedSince(uptime); u.Confirm(nil) {
		if time.Now().After(deadline) || u.stopping() {
			return false
		}
		select {
		case <-time.After(Interval):
		case <-u.node.Done():
			return false
		}
	}
	return true
}

// catchUp asks the leader for its users once, and reports whether this member has them.
func (u *Users) catchUp() bool {
	if u.leading.Load() {
		return u.router.View().Alone() || u.opts.ClusterSecret == "" || barrier.Await(u.node, u.Patience(), u.closed)
	}
	if !u.catchUpWithLeader() {
		return false
	}
	if !u.Roster().Loaded {
		u.markLoaded()
	}
	return true
}

// catchUpWithLeader waits until a follower has applied the leader's users.
func (u *Users) catchUpWithLeader() bool {
	if u.router.View().Serving {
		return barrier.Await(u.node, u.Patience(), u.closed)
	}
	v := u.router.QueryLeader(u.Patience(), [][]byte{[]byte("DISKV.USERS")})
	return v.Kind == resp.KindInt && u.AwaitVersion(v.Int)
}

// CaughtUp reports whether the group has a leader, and this member has applied its writes.
func (u *Users) CaughtUp() bool {
	if u.leading.Load() {
		return true
	}
	v := u.router.View()
	if v.Leading || v.LeaderAddr == "" {
		return false
	}
	return u.catchUpWithLeader()
}

// AwaitLoaded waits for a limited time until the roster is loaded.
func (u *Users) AwaitLoaded(limit time.Duration) {
	u.await(limit, nil, isLoaded)
}

// Version returns the version of the users at a leader that has just confirmed its term.
func (u *Users) Version() (version uint64, leading bool) {
	called := u.node.Uptime()
	if u.leading.Load() {
		u.Confirm(nil)
	}
	if !u.ConfirmedSince(called) {
		return 0, false
	}
	return u.Roster().Applied.Version, true
}

// questions lets all callers that wait at the same time share one question to the leader, so that clients without
// a login cannot flood it.
type questions struct {
	uptime func() time.Duration
	ask    func() (answered bool)

	turn     chan struct{} // has an element during a question
	asked    time.Duration // uptime at the start of the last question
	answered atomic.Int64  // the same for the last question with an answer
}

// await waits for the end of a question that begins after the call. It returns false if stop closes before that begins.
func (q *questions) await(stop <-chan struct{}) bool {
	called := q.uptime()
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-stop:
		return false
	}
	if q.asked > called {
		return true
	}
	q.asked = q.uptime()
	if q.ask() {
		q.answered.Store(int64(q.asked))
	}
	return true
}

func (q *questions) answeredSince(uptime time.Duration) bool {
	return time.Duration(q.answered.Load()) >= uptime
}
