// Package auth keeps a member's copy of the users, and knows how far it can be trusted.
//
// The users are part of the replicated state, but a member checks logins against its own copy, without the log.
// That copy may be old: the member has just started, has lost its disk, or is cut off. It would then accept a
// password that the group has revoked. So a [Roster] tells whether it has ever caught up with a leader, and
// a login counts only when a leader has confirmed users that are newer than the login ([Users.Confirm]).
package auth

import (
	"errors"
	"sync/atomic"
	"time"

	"diskv/internal/redis/acl"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/node"
	"diskv/server/route"
)

// Roster shows the users at one moment, as far as this member knows. It never changes.
type Roster struct {
	*acl.Users            // with the first password and the member's files, even before the log has them
	Applied    *acl.Users // in the store
	// Loaded means that the member has caught up with a leader's users since its start.
	// Before that, the group may have a password that this member lacks. With a secret, the group
	// must also have the changes in the member's files.
	Loaded bool
	// Lost means that the member lost its disk and is not loaded yet. Nobody can log in,
	// because the group may have revoked the first password and each replayed one.
	Lost     bool
	replaced chan struct{} // closed when there is a newer roster
}

// Replaced returns a channel that closes when there is a newer roster.
func (r *Roster) Replaced() <-chan struct{} { return r.replaced }

// Files are the users in a member's config file and ACL file.
type Files interface {
	// Pending reports whether the files have edits that the group lacks.
	Pending() bool
	// Foresee returns some users with those edits.
	Foresee(*acl.Users) *acl.Users
}

// Users follows the users of the group. Any goroutine may use it, unless a method says otherwise.
type Users struct {
	opts     *config.Options
	node     *node.Node
	router   *route.Router
	files    Files
	catalog  acl.Catalog
	stopping func() bool
	closed   <-chan struct{}
	ended    <-chan struct{} // the event loop
	ready    func() bool     // the member leads, or follows a leader

	roster  atomic.Pointer[Roster] // replaced by the loop
	leading atomic.Bool            // this member leads, and has applied all edits of earlier leaders
	lost    bool                   // the member has been without its disk since its start; used by the loop
	sharing bool                   // the edits of the member's files are on their way; used by the loop
	seeded  time.Duration          // uptime of the next proposal of the first password; used by the loop

	questions    questions
	passwordFile fileReading
	learned      learnedLogin // of a shardmaster
}

var errNoSecret = errors.New("the default user of this group is restricted, but without a cluster secret any process could pose as a member: " +
	"start all members with the same --cluster-secret-file")

// Roster returns the present users. It never blocks.
func (u *Users) Roster() *Roster { return u.roster.Load() }

// publish replaces the roster.
func (u *Users) publish(applied *acl.Users, loaded bool) {
	pending := u.files.Pending()
	loaded = loaded && (!pending || u.opts.ClusterSecret == "")
	next := &Roster{Users: applied, Applied: applied, Loaded: loaded, replaced: make(chan struct{})}
	if pending && u.sharing {
		next.Users = u.Roster().Users
	} else if pending {
		next.Users = u.files.Foresee(applied)
	}
	next.Lost = u.lost && !loaded
	if next.Lost {
		next.Users, _ = acl.New().Set(acl.Default, []string{"off"}, nil)
	} else if u.opts.Password != "" {
		next.Users = next.WithFirstPassword(acl.Hash(u.opts.Password))
	}
	old := u.roster.Swap(next)
	if old != nil {
		close(old.replaced)
	}
	if loaded && (old == nil || !old.Loaded) {
		u.warnOfIgnoredPassword(next)
	}
}

// Open publishes the users from the data directory. A shardmaster asks for newer ones at each login, and a
// group without a secret has no password to miss.
// stopping reports whether the member takes no more commands, and closed closes at its end.
func Open(n *node.Node, router *route.Router, files Files, catalog acl.Catalog, stopping func() bool, closed <-chan struct{}) (*Users, error) {
	u := &Users{opts: n.Options(), node: n, router: router, files: files, catalog: catalog, stopping: stopping, closed: closed, ended: n.Done()}
	u.ready = func() bool { return router.View().Why == "" }
	u.questions = questions{uptime: n.Uptime, ask: u.catchUp, turn: make(chan struct{}, 1)}
	applied := acl.New()
	if !u.opts.Shardmaster() {
		applied = u.node.RecoveredStore().Users()
	} else if u.opts.ClusterSecret != "" {
		applied = u.recallLogin()
		u.questions.ask = u.askForLogin
	}
	if u.exposes(applied) {
		return nil, errNoSecret
	}
	u.lost = u.node.Recovered().Identity.Phase == replica.PhaseRecovering
	u.publish(applied, u.opts.Shardmaster() || u.opts.ClusterSecret == "")
	return u, nil
}

// exposes reports whether the protocols of members would be a way around these users.
func (u *Users) exposes(users *acl.Users) bool {
	return u.opts.ClusterSecret == "" && !users.Open()
}

// Update publishes the users of the store. It runs on the loop. inherited is the last slot that a leader
// has taken over from earlier leaders.
func (u *Users) Update(r *replica.Replica, inherited paxos.Slot, leading bool) {
	store, old := node.StoreOf(r), u.Roster()
	if !u.lost && r.HasLostDisk() {
		u.lost = true
		u.publish(old.Applied, old.Loaded)
	}
	leading = leading && (u.leading.Load() || r.Status().Applied >= inherited)
	if applied := store.Users(); applied.Version >= old.Applied.Version && (applied != old.Applied || leading && !old.Loaded) {
		u.publish(applied, old.Loaded || leading)
		if u.exposes(applied) {
			u.node.Fail(errNoSecret)
		}
	}
	if leading != u.leading.Load() {
		u.leading.Store(leading)
	}
}

// SeedPassword lets a leader write the first password to the log. It then also holds at
// members that start without it.
func (u *Users) SeedPassword(r *replica.Replica) {
	if u.opts.Password == "" || !u.Roster().Applied.Get("").NoPassword() || !u.leading.Load() || u.node.Uptime() < u.seeded {
		return
	}
	u.seeded = u.node.Uptime() + time.Second
	cmd := kv.Command{User: kv.Member, Args: [][]byte{[]byte("diskv.acl"), []byte("FIRST"), []byte(acl.Hash(u.opts.Password))}}
	r.Propose(struct{}{}, cmd.Append(nil))
}

// ShareFiles calls share, which gives the group the edits in the member's files, and then loads the roster. share
// learns whether the member has lost its disk.
func (u *Users) ShareFiles(share func(lost bool) error) error {
	var lost bool
	if u.node.Do(func(*replica.Replica) { lost, u.sharing = u.lost, true }) != nil {
		return nil //nolint:nilerr // the member stops
	}
	if err := share(lost); err != nil {
		return err
	}
	u.markLoaded()
	return nil
}

func (u *Users) markLoaded() {
	_ = u.node.Do(func(*replica.Replica) { u.publish(u.Roster().Applied, true) })
}

// ForClient returns the roster for a client's command or login. A member reports itself ready a moment before it
// has the leader's users. A client that has just been told so must not get LOADING, so it waits for them, or for stop.
func (u *Users) ForClient(stop <-chan struct{}) *Roster {
	if !u.Roster().Loaded && u.ready() {
		u.await(u.Patience(), stop, isLoaded)
	}
	return u.Roster()
}

func isLoaded(r *Roster) bool { return r.Loaded }
