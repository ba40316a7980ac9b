// Package session holds what the commands of one connection have set up: its user, its database, its transaction
// and its subscriptions. It decides whether the user may send a command.
//
// A session writes no reply and executes nothing. Its methods return refusals, which are the texts of error replies.
package session

import (
	"io"
	"net"
	"strings"
	"sync/atomic"

	"diskv/internal/redis/tracking"
	"diskv/internal/state/clienttag"
	"diskv/kv"
	"diskv/server/internal/admin"
	"diskv/server/internal/clientlist"
	"diskv/server/internal/command"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/replicas"
	"diskv/server/monitor"
	"diskv/server/route"
)

// Conn is the connection of a session. Package conn describes the methods.
type Conn interface {
	pubsub.Conn
	Number() uint64
	Addr() string
	RemoteAddr() net.Addr
	Describe(*clientlist.Info)
	LeaveLobby()
	SetLoggedIn(bool)
	BeforeWait() (displaced <-chan struct{})
	OpenSpool() io.ReadWriteCloser
	HangUp()
}

// Port describes the port at which a client has connected.
type Port struct {
	Table    *command.Table
	Broker   *pubsub.Broker
	Sentinel bool // it is that of --sentinel-listen
}

// Session is the state of one connection. Only the owner of that connection may use it, unless a method says otherwise.
type Session struct {
	Port
	ID    uint64
	Addr  string
	State State
	Tx    Transaction

	Forwarded  bool // another member forwards the commands of its clients
	Relay      bool // a proxy passes on the commands of one client; see package relay
	GroupScope bool // the client asks every group itself, also in a cluster that forwards
	Native     bool // the client has sent one of diskv's own commands
	AskedRole  bool // the client has learned this member's role from INFO or ROLE
	InExec     bool // EXEC is assembling its reply
	Migrating  bool // the current commands are steps of MIGRATE

	// What handlers have begun for the client.
	Tracker      *tracking.Tracker // nil without CLIENT TRACKING
	Subs         pubsub.Subscriber
	StopsMember  bool   // the client has sent SHUTDOWN
	StopMonitors func() // ends MONITOR at the other members; nil: none
	Backup       admin.Backup
	Replconf     replicas.Replconf
	Replica      func() // serves the client after SYNC or PSYNC; nil before

	realm    *Realm
	conn     Conn
	login    login
	client   clienttag.Tag // for the log; if Forwarded, that of the last command
	purpose  kv.Purpose    // of the steps of the running handler
	seated   bool          // a visitor that has left the lobby
	expelled bool          // the login has ended, and so must the connection

	writesData bool          // the connection has sent a write that does more than delete keys
	deleter    clienttag.Tag // client until then; nil before its first use

	// Read by other goroutines.
	Answered    atomic.Int64 // commands
	shown       atomic.Pointer[State]
	queued      atomic.Int64                         // commands since MULTI, which counts too; 0: no transaction
	queuedBytes atomic.Int64                         // their memory
	watchBytes  atomic.Int64                         // the memory of the watched keys
	editing     atomic.Bool                          // the client awaits the reply to its edit of the users
	unconfirmed atomic.Pointer[unconfirmedLogin]     // nil unless the login awaits its confirmation
	last        atomic.Pointer[monitor.CommandStats] // of the last command; nil: none, or an unknown one
	closed      atomic.Bool
}

// Open returns the session of a new connection. member means that the other end has proved the cluster secret.
func (rm *Realm) Open(c Conn, port Port, member bool) *Session {
	s := &Session{Port: port, ID: rm.clientID(c.Number()), Addr: c.Addr(), realm: rm, conn: c}
	s.Subs.Receiver = c
	s.login.member = member
	s.State.Link = member
	s.SetName("")
	s.Become(rm.Users.Roster(), nil)
	return s
}

// Reset gives the session the user and the settings of a new one. It keeps the facts about the client's library.
func (s *Session) Reset() {
	s.State = State{LibName: s.State.LibName, LibVersion: s.State.LibVersion, Redirects: s.State.Redirects}
	s.SetName("")
	s.Become(s.realm.Users.Roster(), nil)
	s.EndTransaction()
}

// SetName sets the name of the client.
func (s *Session) SetName(name string) {
	s.State.Name = name
	s.client = clienttag.New(s.Addr, name)
	s.deleter = nil
}

// Close ends the session.
func (s *Session) Close() {
	s.closed.Store(true)
	s.Backup.End()
	s.EndTransaction()
	s.unseat()
}

// Subscribed reports whether the client has a subscription. Any goroutine may call it.
func (s *Session) Subscribed() bool { return s.Subs.Subscribed() }

// Listens reports whether the client gets messages that its own commands may cause.
func (s *Session) Listens() bool { return s.Tracker != nil || s.Subscribed() }

// OnlyListens reports whether the client could not tell most replies from messages.
func (s *Session) OnlyListens() bool { return !s.State.RESP3 && s.Subscribed() }

// Forwards reports whether this member forwards the client's commands. A proxy follows no redirect.
func (s *Session) Forwards() bool {
	return (s.realm.Router.View().Forwards || s.Relay) && !s.realm.Options.Shardmaster() && !s.Forwarded
}

// CountsAll reports whether the client's replies count the subscribers of all members. A plain group appears
// as one server, and so does a cluster to its plain clients. Clients of a cluster ask each member themselves.
func (s *Session) CountsAll() bool {
	return !s.Forwarded && (s.realm.Router.View().Plain() || !s.GroupScope && s.realm.Router.View().ClusterScope)
}

// ShowAsMember hides the connection from CLIENT LIST and CLIENT KILL, already during this command.
func (s *Session) ShowAsMember() {
	s.State.Member = true
	s.Show()
}

// FromMember reports whether a member has opened the connection. Any goroutine may call it.
func (s *Session) FromMember() bool {
	state := s.Shown()
	return state.Link || state.Member || s.IsMember() && strings.HasPrefix(state.Name, route.LinkPrefix)
}

// Greets reports whether a command is one of those that begin the link of a member.
func (s *Session) Greets(cmd *command.Command) bool {
	return cmd.Spec.Flags&kv.NoAuth != 0 && s.IsMember() &&
		(cmd.Named == command.Routes || strings.HasPrefix(string(cmd.Args[len(cmd.Args)-1]), route.LinkPrefix))
}

// MayAskGroup reports whether commands of this client may reach the clients of other members.
// An unconfirmed login reaches only this member.
func (s *Session) MayAskGroup() bool { return s.HasGroup() && s.settle() == nil }

// HasGroup reports whether the client's commands about connections concern the other members too.
func (s *Session) HasGroup() bool {
	return !s.Forwarded && !s.Sentinel && s.realm.Options.Joinable() && !s.realm.Options.Shardmaster()
}

// ShowAsProxy tells other goroutines that the connection is that of a proxy.
func (s *Session) ShowAsProxy() {
	s.State.Proxy = true
	s.Show()
}
