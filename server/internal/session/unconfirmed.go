package session

import (
	"slices"
	"sync"
	"time"

	"diskv/kv"
	"diskv/server/internal/command"
)

// unconfirmedLogin is a login that only this member's copy of the users has admitted. The group may
// have revoked the password, or set its first one, while the member lagged or was cut off.
//
// The connection may examine and configure this member meanwhile, so that an operator can help
// a group without a leader. Nothing reaches the state until a leader has confirmed the users.
// The login then holds like any other, or it ends.
type unconfirmedLogin struct {
	since      time.Duration // uptime at the login
	user, hash string        // the hash is empty without a password
}

// unconfirmedClients are the clients whose logins await their confirmation.
type unconfirmedClients struct {
	added chan struct{} // announces a new one; capacity 1

	mu  sync.Mutex
	all map[*Session]bool
}

func (u *unconfirmedClients) add(s *Session) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.all == nil {
		u.all = make(map[*Session]bool)
	}
	u.all[s] = true
}

// take removes and returns all clients.
func (u *unconfirmedClients) take() map[*Session]bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	all := u.all
	u.all = nil
	return all
}

// refuted replaces an unconfirmed login that the confirmed users do not admit.
var refuted = new(unconfirmedLogin)

const errUnconfirmed = "CLUSTERDOWN no leader has confirmed the login of this connection; the command was not executed"

// recordLogin records a new login that began at an uptime. A group without a secret has no
// password to revoke, a shardmaster has asked its siblings, and a single node knows every edit.
func (s *Session) recordLogin(since time.Duration, hash string) {
	var d *unconfirmedLogin
	if !s.IsMember() && !s.realm.Options.Shardmaster() && (!s.realm.Router.View().Alone() || !s.login.roster.Loaded) {
		d = &unconfirmedLogin{since, s.State.User, hash}
	}
	s.unconfirmed.Store(d)
}

// settle decides a login if the users are confirmed by now. It returns what remains: nil
// for a valid login. Any goroutine may call it.
func (s *Session) settle() *unconfirmedLogin {
	if d := s.unconfirmed.Load(); d != nil && d != refuted && s.realm.Users.ConfirmedSince(d.since) {
		outcome := refuted
		if s.realm.Users.Roster().Get(d.user).Accepts(d.hash) {
			outcome = nil
		}
		s.unconfirmed.CompareAndSwap(d, outcome)
	}
	return s.unconfirmed.Load()
}

// awaitsConfirmation reports whether the login still awaits its confirmation. The server then goes on
// asking for the users, also while the client is idle.
func (s *Session) awaitsConfirmation() bool {
	if d := s.settle(); d == nil || d == refuted {
		return false
	}
	s.realm.unconfirmed.add(s)
	select {
	case s.realm.unconfirmed.added <- struct{}{}:
	default:
	}
	return true
}

// SettleLogins closes the listeners whose logins were refuted. It reports whether a
// connection still awaits its confirmation.
func (rm *Realm) SettleLogins() (pending bool) {
	for s := range rm.unconfirmed.take() {
		switch d := s.settle(); {
		case d == refuted && s.revoked():
			s.conn.HangUp()
		case d != nil && d != refuted && !s.closed.Load():
			rm.unconfirmed.add(s)
			pending = true
		}
	}
	return pending
}

// confirmLogin tries to settle an unconfirmed login before a command. It returns the refusal of a command
// that needs a confirmed one.
func (s *Session) confirmLogin(cmd *command.Command) (refusal string) {
	switch {
	case cmd.Spec == nil || cmd.Refusal != "" || cmd.Spec.Flags&kv.NoAuth != 0 || slices.Contains(unloadedCommands, cmd.Named.Name):
		return ""
	case cmd.Handler != "" && !readsState(cmd):
		s.realm.Users.Confirm(nil)
		return ""
	case cmd.Handler == "" && !s.Forwards() && !s.State.ReadOnly && !s.Tx.Open && !cmd.Request.Publishes():
		if d := s.realm.Router.View().Locate(&cmd.Request.Prepared); !d.Here && !d.Arriving {
			return cmd.Request.Redirect(d)
		}
	}
	return s.AwaitLogin()
}

// readsState reports whether the handler of a command shows data or users of the group.
func readsState(cmd *command.Command) bool {
	return cmd.Spec.Flags&kv.Admin != 0 && (cmd.Named.Name == "acl" || cmd.Named.Name == "debug")
}

// AwaitLogin waits until the login is valid, and otherwise returns the refusal. Without a
// leader the connection ends, so that no later command of its pipeline runs.
func (s *Session) AwaitLogin() (refusal string) {
	if d := s.settle(); d != nil && d != refuted && !s.realm.Users.AwaitConfirmation(d.since) {
		s.expelled = true
		return errUnconfirmed
	}
	if s.settle() == refuted {
		return errNoAuth
	}
	return ""
}

// Unsettled has an element after a login has begun to wait for SettleLogins.
func (rm *Realm) Unsettled() <-chan struct{} { return rm.unconfirmed.added }
