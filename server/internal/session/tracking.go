package session

import "diskv/kv"

// TrackingMode holds a client's options from CLIENT TRACKING and CLIENT CACHING.
type TrackingMode struct {
	On, OptIn, OptOut, NoLoop bool
	Broadcast                 bool
	TargetID                  int64 // of REDIRECT; 0: none
	Caching                   bool  // CLIENT CACHING applies to the next command
}

// Redirect returns the connection that gets the invalidations: 0 for the client's own,
// -1 without tracking.
func (m TrackingMode) Redirect() int64 {
	if m.On {
		return m.TargetID
	}
	return -1
}

// Tracks reports whether the client may cache the reply to a command, and needs its keys
// to be tracked. caching means that CLIENT CACHING has preceded the command.
func (s *Session) Tracks(p *kv.Prepared, caching bool) bool {
	m := &s.State.Tracking
	if m.Broadcast { // every member sees all changes in its own group
		return p.Keyed && !s.realm.Router.View().Serves(p.Shard)
	}
	return m.On && (!m.OptIn || caching) && (!m.OptOut || !caching)
}

// Invalidate invalidates keys directly after a reply that is ready to be sent. The table has no record
// of the read, for example because another member has executed it.
func (s *Session) Invalidate(keys [][]byte) {
	if s.Tracker == nil {
		return
	}
	for _, key := range keys {
		s.Tracker.Invalidate(key)
	}
}
