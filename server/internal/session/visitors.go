package session

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/internal/pubsub"
)

// The Sentinels of a Redis usually have no password, even if the server has one. Applications then send
// no AUTH to a Sentinel, and would not find the primary after a move. So with --sentinel-open the Sentinel
// port answers questions about the topology without a login. Such a client is a visitor: it has no user,
// and keeps the small limits on its input.

// visitorCommands are all that a visitor may send, beside AUTH, HELLO and QUIT.
var visitorCommands = strings.Fields(`ping role info subscribe unsubscribe psubscribe punsubscribe
	client|id client|getname client|setname client|setinfo client|capa
	sentinel|get-master-addr-by-name sentinel|master sentinel|masters sentinel|replicas sentinel|slaves
	sentinel|sentinels sentinel|ckquorum sentinel|myid sentinel|help`)

// Limits of a visitor's subscriptions. Redis Sentinel has about 40 channels.
const (
	visitorTopics     = 64
	visitorTopicBytes = 128
)

const errVisitorTopics = "NOAUTH Authentication required for so many or so long subscriptions."

// refusalPause is the least time between two log lines about clients without a login.
const refusalPause = time.Minute

// visitors is the state of one Sentinel port about its clients without a login.
type visitors struct {
	seated atomic.Int64 // have left the lobby

	mu       sync.Mutex
	nextLine time.Time
	refused  int // since the last line
}

// seat reports whether one more visitor may leave the lobby, which has room for few connections.
// Half of the other places remain for clients with a login.
func (v *visitors) seat(maxClients int64) bool {
	if v.seated.Add(1) > (maxClients-min(conn.Crowd, maxClients)/2)/2 {
		v.seated.Add(-1)
		return false
	}
	return true
}

// logRefusal tells the operator of a NOAUTH, which many clients report only as a missing primary.
func (v *visitors) logRefusal(logger *slog.Logger, client string, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.refused++
	if now.Before(v.nextLine) {
		return
	}
	logger.Warn("the Sentinel port has answered NOAUTH: give the client a password for its Sentinels, or run diskvctl option set sentinel-open yes",
		"client", client, "refusals", v.refused)
	v.nextLine, v.refused = now.Add(refusalPause), 0
}

// Visits reports whether a client without a login may ask about the topology. It logs a refusal.
func (s *Session) Visits() bool {
	if !s.Sentinel || s.login.user != nil {
		return false
	}
	if !s.realm.Node.Shared().SentinelOpen {
		s.realm.visitors.logRefusal(s.realm.Node.Logger(), s.Addr, time.Now())
		return false
	}
	if !s.seated && s.realm.visitors.seat(s.realm.Settings.MaxClients.Load()) {
		s.seated = true
		s.conn.LeaveLobby()
	}
	s.State.Visitor = true
	s.Show()
	return true
}

// unseat frees the place of a visitor that logs in or leaves.
func (s *Session) unseat() {
	if s.seated {
		s.seated = false
		s.realm.visitors.seated.Add(-1)
	}
}

// forbidsVisitor returns the error for a command that needs a login also at an open port. A command
// that the port lacks gets its usual error, because clients probe for some.
func (s *Session) forbidsVisitor(cmd *command.Command) (refusal string) {
	switch {
	case cmd.Spec == nil:
		return ""
	case !slices.Contains(visitorCommands, s.Table.Handler(cmd.Spec)):
		return errNoAuth
	case cmd.Spec.Flags&(kv.Subscribes|kv.SubscribesPatterns) == 0:
		return ""
	}
	topics := cmd.Args[1:]
	if s.Subs.Count(pubsub.Channels)+s.Subs.Count(pubsub.Patterns)+int64(len(topics)) > visitorTopics ||
		slices.ContainsFunc(topics, func(name []byte) bool { return len(name) > visitorTopicBytes }) {
		return errVisitorTopics
	}
	return ""
}
