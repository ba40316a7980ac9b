package kv

import (
	"slices"

	"diskv/kv/internal/command"
)

// SetWallOffset sets wall time minus log time, in ns, for the following
// commands and queries. The store keeps every deadline in log time. Commands
// that take or return a date convert it.
func (s *Store) SetWallOffset(ns int64) { s.wallOffset = ns / nanosPerMilli }

// SessionTime converts a log time to session time, in ns. Sessions expire in
// session time, which continues when a shard moves. A group is never behind the
// groups that gave it shards. Otherwise it would repeat operations that they
// have forgotten.
func (s *Store) SessionTime(logTime int64) int64 { return logTime + s.sessionOffset*nanosPerMilli }

// sessionNow returns the session time in ms.
func (s *Store) sessionNow() int64 { return s.now() + s.sessionOffset }

// followSessions adopts the session time of a group that gives shards, if that
// is ahead. A group that holds nothing adopts it in any case, so that the
// groups of a cluster start with the same session time.
func (s *Store) followSessions(ns int64) {
	offset := ns/nanosPerMilli - s.now()
	if offset > s.sessionOffset || s.holdsNothing() {
		s.sessionOffset = offset
		s.space.Due = s.nextDue()
	}
}

// holdsNothing reports whether the group serves no shard, remembers no session
// and has received no part of a shard.
func (s *Store) holdsNothing() bool {
	return s.sessions.Len() == 0 && !slices.ContainsFunc(s.states[:], ShardState.Serves) &&
		!slices.ContainsFunc(s.incoming, func(in incoming) bool { return in.partial != nil })
}

// converted returns the deadline of a key from another group, in ms of this
// group's log time. The key keeps the time to live that it had at source, the
// log time of the other group in ns.
func (s *Store) converted(expiry, source int64) int64 {
	if expiry == 0 {
		return 0
	}
	return max(command.AddSaturated(expiry, s.millisAhead(source)), 1) // 0 would mean never
}

// millisAhead returns the ms by which log time is ahead of another log time in ns.
func (s *Store) millisAhead(source int64) int64 {
	ahead := s.logTime - source
	ms := ahead / nanosPerMilli
	if ahead%nanosPerMilli > 0 {
		ms++ // never expire early
	}
	return ms
}
