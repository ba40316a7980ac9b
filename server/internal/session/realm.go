package session

import (
	"log/slog"
	"net"
	"time"

	"diskv/paxos"
	"diskv/server/config"
	"diskv/server/internal/auth"
	"diskv/server/internal/limits"
	"diskv/server/internal/mempool"
	"diskv/server/internal/settings"
	"diskv/server/node"
	"diskv/server/route"
)

// Users is the member's copy of the users. [auth.Users] describes the methods.
type Users interface {
	Roster() *auth.Roster
	ForClient(stop <-chan struct{}) *auth.Roster
	Sync()
	Confirm(stop <-chan struct{}) bool
	ConfirmedSince(uptime time.Duration) bool
	AwaitConfirmation(uptime time.Duration) bool
	AdmitsForwardedEdit(args [][]byte) bool
}

// Node has the facts about the member. [node.Node] describes the methods.
type Node interface {
	Uptime() time.Duration
	Shared() *node.Shared
	Members() *paxos.Membership
	Logger() *slog.Logger
}

// Env is all that sessions know of their member.
type Env struct {
	Options  *config.Options
	Settings *settings.Values
	Limits   *limits.Limits
	Memory   *mempool.Pool
	Users    Users
	Denials  *auth.Log
	Node     Node
	Router   interface{ View() *route.View }
	// Warn logs a warning, at a bounded rate for each event.
	Warn func(event, message string, args ...any)
}

// Realm holds what the sessions of one member share. Any goroutine may use it.
type Realm struct {
	Env

	unconfirmed unconfirmedClients
	visitors    visitors
}

// NewRealm returns a realm without sessions.
func NewRealm(env Env) *Realm {
	return &Realm{Env: env, unconfirmed: unconfirmedClients{added: make(chan struct{}, 1)}}
}

// idStride exceeds the size of every group. The last digit of a client's id is its member.
const idStride = 10

// clientID returns the id of this member's nth connection. It is unique in the group, also in
// one that grows later.
func (rm *Realm) clientID(n uint64) uint64 {
	if !rm.Options.Joinable() {
		return n
	}
	return n*idStride + uint64(rm.Options.Index)
}

// ShutsOut returns the error of protected mode for a connection, or an empty string.
func (rm *Realm) ShutsOut(remote net.Addr) string {
	tcp, ok := remote.(*net.TCPAddr)
	switch r := rm.Users.Roster(); {
	case !ok || tcp.IP.IsLoopback() || rm.Settings.Unprotected.Load() || !r.Get("").Accepts(""):
		return ""
	case !r.Loaded:
		return errNoUsers
	default:
		return errProtected
	}
}

// NeedsNoLogin reports whether a new connection gets the default user at once.
func (rm *Realm) NeedsNoLogin(r *auth.Roster, remote net.Addr) bool {
	return r.Get("").Accepts("") && rm.ShutsOut(remote) == ""
}

// withoutUsers returns the error of a member that copies the state into an empty directory.
func (rm *Realm) withoutUsers() string {
	if !rm.Node.Members().Voters.Has(paxos.ReplicaID(rm.Options.Index)) {
		return errNewUsers
	}
	return errLostUsers
}
