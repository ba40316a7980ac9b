package session

import (
	"cmp"

	"diskv/internal/redis/acl"
	"diskv/kv"
	"diskv/server/internal/clientlist"
	"diskv/server/internal/pubsub"
	"diskv/server/monitor"
)

// State holds the settings of a connection that commands have changed. Other goroutines see them after [Session.Show].
type State struct {
	Visitor             bool // has no login, and uses an open Sentinel port
	Name                string
	LibName, LibVersion string
	User                string // empty: the default user
	UserBorn            uint64 // see kv.BirthOf
	DB                  uint8
	RESP3               bool
	ReadOnly            bool // READONLY: a follower may answer reads from its applied state
	Member              bool // has sent a command of members; this grants no rights
	Link                bool // the other end is a member, which takes all bytes for replies
	Proxy               bool // the other end is a proxy, with a relay or a probe
	Blocked             bool
	Monitor             bool
	Replica             bool // gets a full copy or the replication stream
	NoEvict, NoTouch    bool
	Redirects           bool // CLIENT CAPA REDIRECT
	Tracking            TrackingMode

	byPassword   bool   // it has a login, and not by the cluster secret
	passwordHash string // of that login; empty without a password

	watched *[]kv.Watched // nil: none
}

// UserName returns the name of the user, also of the default one.
func (s *State) UserName() string { return cmp.Or(s.User, acl.Default) }

// Watches returns the watched keys. The caller must not change them.
func (s *State) Watches() []kv.Watched {
	if s.watched == nil {
		return nil
	}
	return *s.watched
}

// Protocol returns the version of RESP.
func (s *State) Protocol() int {
	if s.RESP3 {
		return 3
	}
	return 2
}

// Show publishes the client's current state to other connections.
func (s *Session) Show() {
	if p := s.Shown(); p == nil || *p != s.State {
		state := s.State
		s.shown.Store(&state)
	}
}

// ShowCommand shows a command as the client's last one. Pollers call it, so it must not block.
func (s *Session) ShowCommand(of *monitor.CommandStats) {
	if s.last.Load() != of {
		s.last.Store(of)
	}
}

// Shown returns the state at the last Show. Any goroutine may call it.
func (s *Session) Shown() *State { return s.shown.Load() }

// Info describes the connection. Any goroutine may call it.
func (s *Session) Info() *clientlist.Info {
	st := s.Shown()
	i := &clientlist.Info{
		ID: s.ID, Name: st.Name, LibName: st.LibName, LibVersion: st.LibVersion, User: st.UserName(), DB: st.DB, Protocol: st.Protocol(),
		Monitor: st.Monitor, Replica: st.Replica, ReadOnly: st.ReadOnly, Blocked: st.Blocked, NoEvict: st.NoEvict, NoTouch: st.NoTouch,
		Redirects: st.Redirects, Tracking: st.Tracking.On, Broadcast: st.Tracking.Broadcast, TrackingTarget: st.Tracking.Redirect(),
		Channels: s.Subs.Count(pubsub.Channels), Patterns: s.Subs.Count(pubsub.Patterns), ShardChannels: s.Subs.Count(pubsub.ShardChannels),
		Queued: int(s.queued.Load()) - 1, Watched: len(st.Watches()), QueuedBytes: s.queuedBytes.Load(), Commands: s.Answered.Load(),
		NameBytes: s.watchBytes.Load() + s.Subs.Bytes(),
	}
	s.conn.Describe(i)
	if last := s.last.Load(); last != nil {
		i.LastCommand = last.Name()
	}
	return i
}
