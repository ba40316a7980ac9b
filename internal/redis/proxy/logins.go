package proxy

import (
	"slices"
	"time"

	"diskv/internal/redis/relay"
)

// The proxy has no password, so it borrows the logins of the application. Any of them may stop working, because a user is deleted or a
// password is replaced. The proxy then takes another one, for two purposes:
//
//  1. It asks for the addresses of the members, as any user.
//  2. It revokes the pop of a worker whose own login is refused, as the same user. The worker's connection has closed by then, so no
//     reply reaches anybody through a borrowed login.

const (
	// maxRecent is the number of logins that outlast their connections.
	maxRecent = 64
	// refusalPause keeps a refused login from filling ACL LOG. It is not refused for ever, because its user may be switched on again.
	refusalPause = time.Minute
	// loginRetry is the time between two searches for a login of the same user.
	loginRetry = 500 * time.Millisecond
)

// credential is a login that has succeeded.
type credential struct {
	args    [][]byte      // an AUTH command
	user    string        // empty: the default user
	retryAt time.Duration // 0: no member has refused it

	provedUntil, proveAt time.Duration // the end of its last proof, and the time for the next one (homing.go)
}

// logins has the latest different logins that no member has refused since, the oldest first.
type logins struct{ recent []*credential }

// note keeps a successful login, and returns its entry.
func (l *logins) note(args [][]byte, user string) *credential {
	entry := &credential{args: args, user: user}
	if i := slices.IndexFunc(l.recent, func(old *credential) bool { return slices.EqualFunc(old.args, args, slices.Equal) }); i >= 0 {
		entry = l.recent[i]
		l.recent = slices.Delete(l.recent, i, i+1)
	} else if len(l.recent) == maxRecent {
		l.recent = slices.Delete(l.recent, 0, 1)
	}
	l.recent = append(l.recent, entry)
	return entry
}

// refuse notes that a member has refused a login.
func (l *logins) refuse(entry *credential, now time.Duration) {
	entry.retryAt = now + refusalPause
	l.recent = slices.DeleteFunc(l.recent, func(old *credential) bool { return old == entry })
}

// findLogin returns the latest login that fits, or else that of an open connection, or nil.
func (s *shared) findLogin(fits func(*credential) bool) *credential {
	for _, entry := range slices.Backward(s.logins.recent) {
		if fits(entry) {
			return entry
		}
	}
	for _, c := range slices.Backward(s.conns) {
		if entry := c.state.credential; entry != nil && !c.closing && s.now >= entry.retryAt && fits(entry) {
			return entry
		}
	}
	return nil
}

// Question asks a member for the addresses of all members, with DISKV.ROUTES.
type Question struct {
	Address string
	Login   [][]byte // an AUTH command of the application; nil: none
	User    string   // of that login; empty: the default user

	credential *credential
	roster     string
}

// TakeQuestion returns a question if the members have changed, or a login needs a proof. [Members.Learn] takes its answer.
func (p *Proxy) TakeQuestion() (q Question, due bool) {
	m := &p.members
	if !m.Ready() && !m.works() {
		return q, false
	}
	who := m.accepting()
	if m.learned && who.roster == m.roster || m.now < m.askAt && who.address+who.roster == m.asked {
		return p.takeProof()
	}
	q = Question{Address: who.address, roster: who.roster}
	m.asked = who.address + who.roster
	q.credential = p.findLogin(func(*credential) bool { return true })
	if q.credential != nil {
		q.Login, q.User = q.credential.args, q.credential.user
	}
	m.askAt = m.now + rosterRetry
	m.anonymous = q.credential == nil
	return q, true
}

// LoginRefused lets the question be repeated with another login.
func (p *Proxy) LoginRefused(q Question) {
	p.logins.refuse(q.credential, p.now)
	p.members.askAt = 0
}

// noteLogin keeps the connection's new login for the proxy's own use.
func (c *Conn) noteLogin() {
	c.state.credential = c.logins.note(c.state.login, c.state.user)
	if c.members.anonymous {
		c.members.askAt = 0
	}
}

// refusesLogin reports whether a reply means that the password of a connection no longer works, or that it needs one now.
func refusesLogin(reply []byte) bool {
	code := relay.Code(reply)
	return code == "WRONGPASS" || code == "NOAUTH"
}

// loseLogin ends a connection whose login the member has refused. Only its pops stay, until another login of the user can revoke
// them. Meanwhile a receipt returns their elements. Other operations would keep sessions from all connections for that time.
func (c *Conn) loseLogin(reply []byte) {
	if entry := c.state.credential; entry != nil {
		c.logins.refuse(entry, c.now)
	}
	c.giveUp(relay.Code(reply), "the member refuses the login of this connection, so connect again: "+errorText(reply))
	c.dropLink()
	for _, cmd := range slices.Backward(c.queue) { // the last job returns first
		if cmd.wait == nil {
			c.forget(cmd)
		} else {
			c.refund(cmd)
		}
	}
	c.queue = slices.DeleteFunc(c.queue, func(cmd *command) bool { return cmd.wait == nil })
	c.needsLogin = true
}

// borrowLogin gives a closed connection another login of its user, if there is one. A stopping proxy will see no further login.
func (c *Conn) borrowLogin() {
	user := c.queue[0].session.user
	entry := c.findLogin(func(entry *credential) bool { return entry.user == user })
	switch {
	case entry != nil:
		c.state.login, c.state.credential = entry.args, entry
		c.needsLogin = false
	case c.draining:
		c.abandon()
	default:
		c.link.retryAt = c.now + loginRetry
	}
}
