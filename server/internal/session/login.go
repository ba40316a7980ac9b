package session

import (
	"cmp"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/server/internal/admin"
	"diskv/server/internal/auth"
	"diskv/server/internal/command"
	"diskv/server/internal/pubsub"
)

// login holds the rights of a connection. The name of its user is in State.
type login struct {
	roster *auth.Roster // source of user and free
	user   *acl.User    // nil: not logged in
	member bool         // another member is connected, which has checked its own clients
	free   bool         // no command needs a check
}

// Refusals for a missing login or right.
const (
	errNoPassword = "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"
	errWrongUser  = "WRONGPASS invalid username-password pair or user is disabled."
	errNoAuth     = "NOAUTH Authentication required."
	ErrHelloAuth  = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> " +
		"option can be used to authenticate the client and select the RESP protocol version at the same time"
	errNoUsers   = "LOADING this member waits for a leader to learn the users of its group"
	errLostUsers = "LOADING this member lost its disk, and admits nobody until it has the users of its group"
	errNewUsers  = "LOADING this member joins its group, and admits nobody until it has the users of that group"
	ErrNoMember  = "NOPERM only members of the cluster may send this command"
	errProtected = "DENIED diskv is in protected mode: without a password it accepts only loopback addresses and unix sockets. " +
		"Start it with --password-file, and a group also with --cluster-secret-file. In a trusted network, --protected-mode=false accepts everybody."
)

// Bounds on the work of one check, in about ns.
const (
	CheckWork  = 64 << 20
	pollerWork = 64 << 10
)

// unloadedCommands work before the users are loaded. An operator needs them to form a group,
// and to examine a group without a leader.
var unloadedCommands = []string{"ping", "info", "role", "diskv.routes", "diskv.init"}

// worksUnloaded reports whether a command works before the users are loaded. The survivor of a group of two
// gets no leader until it has given up the other member.
func worksUnloaded(cmd *command.Command) bool {
	return slices.Contains(unloadedCommands, cmd.Named.Name) || admin.ServesSurvivor(cmd.Args)
}

// IsMember reports whether the client may send the commands of members. Without a secret
// anybody may do everything.
func (s *Session) IsMember() bool { return s.login.member || s.realm.Options.ClusterSecret == "" }

// ProvedSecret reports whether the other end has proved the cluster secret. Any goroutine may call it.
func (s *Session) ProvedSecret() bool { return s.login.member }

// LoggedIn reports whether the session has a user.
func (s *Session) LoggedIn() bool { return s.login.user != nil }

// Unrestricted reports whether no command needs a check.
func (s *Session) Unrestricted() bool { return s.login.free }

// Expelled reports whether the connection must end after the commands that were admitted so far.
func (s *Session) Expelled() bool { return s.expelled }

// Become gives the connection a user of the roster. With nil it gets the default user, if
// that needs no password.
func (s *Session) Become(r *auth.Roster, u *acl.User) {
	l := &s.login
	anonymous := u == nil
	if anonymous && (l.member || s.realm.NeedsNoLogin(r, s.conn.RemoteAddr())) {
		u = r.Get("")
	}
	if l.user == nil && u != nil {
		s.conn.LeaveLobby()
		s.unseat()
		s.State.Visitor = false
	}
	l.roster = r
	l.user = u
	l.free = l.member || r.Loaded && u.Unrestricted()
	s.State.User, s.State.UserBorn = "", 0
	if u != nil && u.Name != acl.Default {
		s.State.User, s.State.UserBorn = u.Name, kv.BirthOf(u)
	}
	s.State.byPassword = u != nil && !l.member
	if anonymous {
		s.State.passwordHash = ""
		s.unconfirmed.Store(nil)
	}
	if anonymous && u != nil {
		s.recordLogin(s.realm.Node.Uptime(), "")
	}
	s.editing.Store(false)
	s.conn.SetLoggedIn(u != nil)
	s.Show()
}

// UpdateRights applies the newest rules to the connection.
func (s *Session) UpdateRights() {
	l, r := &s.login, s.realm.Users.Roster()
	if r == l.roster && s.settle() != refuted {
		return
	}
	switch {
	case s.revoked():
		l.user = nil
		l.free = false
		s.expelled = true
	case l.user == nil || s.settle() == refuted:
		s.Become(s.realm.Users.Roster(), nil)
	default:
		s.Become(r, r.Get(s.State.User))
	}
}

// Permits reports whether Authorize would certainly leave a command as it is. It never blocks, and does little work.
func (s *Session) Permits(cmd *command.Command) bool {
	l := &s.login
	switch {
	case s.needsReview() || cmd.Internal():
		return false
	case l.free:
		return true
	case l.user == nil || !l.roster.Loaded:
		return false
	case cmd.Refusal != "" || cmd.Handler != "" || s.Tx.Open: // forbids has to find its database
		return false
	}
	return cmd.Check(l.user, pollerWork).Reason == acl.Allowed
}

// PermitsAll reports whether [Session.Permits] holds for each command that is not internal.
func (s *Session) PermitsAll() bool { return s.login.free && !s.needsReview() }

// needsReview reports whether the user's rights may have changed.
func (s *Session) needsReview() bool {
	return s.login.roster != s.realm.Users.Roster() || s.unconfirmed.Load() != nil
}

// Authorize gives a command a refusal unless the client may send it.
func (s *Session) Authorize(cmd *command.Command) {
	refusal := s.checkLogin(cmd)
	switch {
	case refusal != "" || !cmd.Internal():
	case !s.Forwarded, cmd.Request.Spec == command.Users && !s.realm.Users.AdmitsForwardedEdit(cmd.Request.Command.Args[1:]):
		refusal = ErrNoMember
	}
	if refusal != "" {
		cmd.Refusal = refusal
		cmd.Handler = ""
	}
	if !s.Forwarded {
		s.Sign(&cmd.Request.Prepared, s.Sender()) // updateRights may have changed the user
	}
}

// checkLogin returns the error for a command that the client's login does not allow.
func (s *Session) checkLogin(cmd *command.Command) (refusal string) {
	s.UpdateRights()
	if s.login.roster.Lost && s.realm.Users.ForClient(s.conn.BeforeWait()) != s.login.roster {
		s.UpdateRights()
	}
	for {
		if !s.login.free {
			refusal = s.forbids(cmd)
		}
		if refusal != "" || s.unconfirmed.Load() == nil {
			return refusal
		}
		if s.settle() != nil {
			refusal = s.confirmLogin(cmd)
		}
		unconfirmed := s.awaitsConfirmation()
		if unconfirmed || s.expelled {
			return refusal
		}
		refusal = ""
		s.UpdateRights() // the command needs another check, with the confirmed users
		if s.expelled {
			return errNoAuth
		}
	}
}

// forbids returns the error for a command that the client may not send.
func (s *Session) forbids(cmd *command.Command) (refusal string) {
	l := &s.login
	if cmd.Named != nil && cmp.Or(cmd.Spec, cmd.Named).Flags&kv.NoAuth != 0 {
		return ""
	}
	if s.Visits() {
		return s.forbidsVisitor(cmd)
	}
	switch {
	case cmd.Spec == nil && l.user == nil && !l.roster.Lost:
		return errNoAuth // as in Valkey, an unauthenticated client learns nothing about the commands
	case cmd.Spec == nil && !s.realm.Options.Shardmaster():
		return "" // an error about the name or the number of arguments comes before the rules
	case l.roster.Lost:
		return s.realm.withoutUsers()
	case !l.roster.Loaded && !worksUnloaded(cmd):
		s.realm.Users.Confirm(s.conn.BeforeWait())
		s.realm.Users.ForClient(s.conn.BeforeWait())
		s.UpdateRights()
		if !l.roster.Loaded {
			return errNoUsers
		}
	}
	if l.user == nil {
		return errNoAuth
	}
	cmd.Request.Command.Databases = uint8(s.realm.Node.Shared().Databases) // a handler's command has none yet
	if s.Tx.Selects && s.Queues(cmd) {
		cmd.Request.Command.DB = s.Tx.DB
	}
	if cmd.Check(l.user, CheckWork).Reason == acl.Allowed {
		return ""
	}
	if cmd.Spec == command.Top && s.May("info") { // as on the status page, each table then needs its own rule
		return ""
	}
	s.realm.Users.Sync() // the leader may just have granted the permission
	if d := s.Deny(cmd); d.Reason != acl.Allowed {
		return d.Reply()
	}
	return ""
}

// May reports whether the user's rules allow a command that the client has not sent. ACL LOG gets no entry.
func (s *Session) May(words ...string) bool {
	args := command.Args(words...)
	spec, known := s.Table.Find(args)
	return known && s.login.user != nil && spec.Check(s.login.user, args, kv.NewMatcher(CheckWork)).Reason == acl.Allowed
}

// Pursue is [Session.SetPurpose] for a handler that logs no step, so that the state cannot check the permission.
func (s *Session) Pursue(p kv.Purpose) (refusal string) {
	refusal = s.SetPurpose(p)
	s.UpdateRights()
	if refusal != "" || s.login.free {
		return refusal
	}
	if d := p.Check(s.login.user, nil, kv.NewMatcher(CheckWork)); d.Reason != acl.Allowed {
		return d.Reply()
	}
	return ""
}

// MayAll reports whether the newest rules let the client send any command.
func (s *Session) MayAll() bool {
	s.UpdateRights()
	return s.login.free
}

// Deny checks a command against the newest rules, and records a denial in ACL LOG.
func (s *Session) Deny(cmd *command.Command) (d acl.Denial) {
	s.UpdateRights()
	if !s.login.free {
		d = cmd.Check(s.login.user, CheckWork)
		if d.Reason != acl.Allowed {
			s.logDenial(d, s.State.UserName())
		}
	}
	return d
}

func (s *Session) logDenial(d acl.Denial, user string) {
	context := "toplevel"
	if s.Tx.Open || s.InExec {
		context = "multi"
	}
	s.realm.Denials.Add(d, context, user, s.Info().String())
}

// LogIn checks a password, or a name and a password, and gives the session that user. ACL LOG gets the name of the command.
func (s *Session) LogIn(commandName []byte, credentials [][]byte) (refusal string) {
	users := s.realm.Users
	if users.ForClient(s.conn.BeforeWait()).Lost {
		return s.realm.withoutUsers()
	}
	begun := s.realm.Node.Uptime()
	if !users.Confirm(s.conn.BeforeWait()) {
		return errNoUsers
	}
	r, name, hash := users.Roster(), acl.Default, acl.Hash(string(credentials[len(credentials)-1]))
	if len(credentials) == 2 {
		name = string(credentials[0])
	}
	u := r.Named(name)
	needless := len(credentials) == 1 && u.NoPassword()
	switch shut := s.realm.ShutsOut(s.conn.RemoteAddr()); {
	case shut != "" && s.login.user == nil:
		return shut
	case u.Accepts(hash) && !needless:
		s.State.passwordHash = hash
		s.Become(r, u)
		s.recordLogin(begun, hash)
		s.awaitsConfirmation()
		return ""
	case !r.Loaded:
		return errNoUsers
	case needless:
		return errNoPassword
	case s.realm.Router.View().Stateless: // without a cluster secret it admits clients before it has the users
		return release.NotKnownYet
	}
	s.logDenial(acl.Denial{Reason: acl.NoLogin, Object: string(commandName)}, name)
	if u == nil {
		name = "(unknown)" // it may be a password in the wrong place
	}
	s.realm.Warn("login", "a login has failed: ACL LOG lists these failures", "user", name, "client", s.conn.Addr())
	return errWrongUser
}

// revoked reports whether the connection must end. Any goroutine may call it.
func (s *Session) revoked() (revoked bool) {
	state := s.Shown() // first, so that the roster is at least as new as the login
	if state.Visitor {
		return false
	}
	u := s.realm.Users.Roster().Get(state.User)
	if u == nil || kv.BirthOf(u) != state.UserBorn {
		return true
	}
	// A group that has left its cluster still forwards for its clients, but no CLIENT KILL of the cluster reaches them.
	if state.byPassword && s.realm.Router.View().OutsideCluster() && !u.Accepts(state.passwordHash) {
		return true
	}
	if s.settle() == refuted && (s.Subscribed() || state.Monitor || state.Tracking.On) {
		return true // any other connection only has to log in again
	}
	if u.Unrestricted() || !s.Subscribed() {
		return false
	}
	m := kv.NewMatcher(CheckWork)
	s.Broker.EachTopic(&s.Subs, func(kind pubsub.Kind, name string) {
		r := acl.Request{AnyCommand: true, Channels: command.Args(name), Patterns: kind == pubsub.Patterns}
		revoked = revoked || u.Check(&r, m).Reason != acl.Allowed
	})
	return revoked
}

// CloseIfRevoked hangs up if the session has lost its user or a subscribed channel. Any goroutine may call it.
func (s *Session) CloseIfRevoked() {
	if s.revoked() && !s.editing.Load() {
		s.conn.HangUp()
	}
}

// BeginEdit keeps the connection open for the reply to its own edit of the users, which may revoke its login.
func (s *Session) BeginEdit() (end func()) {
	s.editing.Store(true)
	return func() {
		if !s.revoked() { // otherwise UpdateRights ends the connection after the reply
			s.editing.Store(false)
		}
	}
}
