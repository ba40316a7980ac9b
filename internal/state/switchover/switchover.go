// Package switchover has the state of a group that diskvctl migrate moves from Redis, or back.
//
// A move changes two systems, and the tool may die between any two steps. So the group stores the phase, and
// the tool's notes about the settings that it has changed. Whoever may take writes follows from the phase
// alone, and the tool opens a side only after the log entry that has closed the other one. Each edit names
// the version that its author has seen, so the late edit of a dead tool has no effect.
//
//	             ┌───────── undoing ◄──┐
//	             ▼                     ▼
//	none ──► following ──────────► switching ══► switched
//	             ▲                     ▲           │  ▲
//	             │                     │           ▼  │
//	             └───── returned ──────┘         returning
//	                        ▲                      ║  ▲
//	                        └───── restoring ◄═════╝  │
//	                                   └──────────────┘
//
// The two double arrows swap the roles. Their edits name a position, and are refused at any other.
// Without that, a failover or restart of Redis would let the offsets of two histories pass as equal.
package switchover

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/backlog"
	"diskv/internal/state/upstream"
)

// Phase is the progress of a move. The numbers belong to the formats of the log and of images.
type Phase uint8

// The phases.
const (
	None      Phase = iota
	Following       // Redis is the primary
	Switching       // the tool makes Redis a replica, and its Sentinels do not fail over
	Undoing         // the switch has failed, and the tool makes Redis the primary again
	Switched        // the group is the primary, and Redis its replica
	Returning       // the group is frozen, and waits for Redis
	Restoring       // Redis is the primary again, and the tool restores its settings
	Returned        // as Following, but the group takes no full copy
)

var phaseWords = [...]string{"none", "following", "switching", "undoing", "switched", "returning", "restoring", "returned"}

func (p Phase) String() string { return phaseWords[p] }

// successors has the phases that may follow each one, besides itself.
var successors = [...][]Phase{
	None:      {Following},
	Following: {Switching},
	Switching: {Switched, Undoing},
	Undoing:   {Following, Switching},
	Switched:  {Returning},
	Returning: {Switched, Restoring},
	Restoring: {Returning, Returned},
	Returned:  {Following, Switching},
}

// Follows reports whether the group follows Redis.
func (p Phase) Follows() bool { return p != None && p != Switched && p != Returning }

// Frozen reports whether the group changes neither its data nor its feed, although it follows nobody.
func (p Phase) Frozen() bool { return p == Returning }

// KeepsData reports whether the group refuses a full copy. It has acknowledged writes, and a Redis that
// cannot continue its history may have lost them.
func (p Phase) KeepsData() bool { return p == Restoring || p == Returned }

// Unfinished reports whether a run of the tool is under way, or has to be repeated.
func (p Phase) Unfinished() bool {
	return p == Switching || p == Undoing || p == Returning || p == Restoring
}

// Sentinels is the way to the Sentinels of the source. The zero value means that it has none.
type Sentinels struct {
	Master    string // the name under which they watch the source
	Addresses string // with spaces between
	Login     upstream.Login
}

// List returns the addresses.
func (s Sentinels) List() []string { return strings.Fields(s.Addresses) }

// State is the part of a group's state that concerns a move.
//
// Invariants:
//  1. Version never decreases.
//  2. In the phase None, all other fields are zero.
//  3. The group follows Source if Phase.Follows, and otherwise nobody unless the phase is None.
type State struct {
	Version   uint64 // counts the edits, without redirects
	Phase     Phase
	Source    string // host:port of the primary of Redis, or of the last one
	Sentinels Sentinels
	Notes     string // of the tool; the group does not read them
	Guarded   bool   // after the switch, the group refuses the writes that the source could not load

	// Fork is the position in the source's stream at the last switch. The feed with the id Heir begins there.
	Fork backlog.Position
	Heir backlog.ID
}

// Primary returns the address that Sentinel clients must get instead of the leader's, if any.
func (s *State) Primary() string {
	if s.Phase.Follows() {
		return s.Source
	}
	return ""
}

// Watches reports whether the group follows the failovers of the source. A switch concerns one server.
func (s *State) Watches() bool {
	return s.Phase.Follows() && s.Phase != Switching && s.Sentinels.Master != ""
}

// Translate returns the position in the feed that equals a replica's position, as replid2 does in Redis.
func (s *State) Translate(p backlog.Position) backlog.Position {
	if p == s.Fork && p != (backlog.Position{}) {
		p.ID = s.Heir
	}
	return p
}

// FollowedSeed begins the seed of a DISKV.FEED whose member has a Redis as its replica.
const FollowedSeed = "followed:"

// SourceSeed takes the place of [FollowedSeed] if that replica has the address of the source.
const SourceSeed = FollowedSeed + "source:"

// End forgets the move.
func (s *State) End() {
	if s.Phase != None {
		*s = State{Version: s.Version + 1}
	}
}

// Edit changes the [State].
type Edit struct {
	Version uint64 // that the author has seen
	Phase   Phase  // the next one, which may be the present one
	// Source names the primary after a failover, or at a start. At the beginning of a switch it must be the present one.
	Source string
	// Redirect means that the leader has learned Source from the Sentinels. Nothing else changes.
	Redirect bool
	// At is the position at which the roles are swapped.
	At      backlog.Position
	Notes   string
	Guarded bool

	// A start, which is an edit to Following with a Source, also replaces these.
	Login     upstream.Login
	Sentinels Sentinels

	// PasswordBlind means that the result must not depend on the stored password, which a backup lacks. The store sets it
	// by its level, and it has no encoding.
	PasswordBlind bool
}

// renews reports whether a start with the present source needs a new link for its login. A link that works needs no new password.
func (e *Edit) renews(link *upstream.State) bool {
	if e.PasswordBlind {
		return link.Phase == upstream.Connecting || link.Login.User != e.Login.User || link.Login.TLS != e.Login.TLS
	}
	return link.Login != e.Login
}

func (e *Edit) starts() bool { return !e.Redirect && e.Phase == Following && e.Source != "" }

// The codes of the refusals on which the tool acts.
const (
	CodeOutdated = "OUTDATED"
	CodeMismatch = "MISMATCH"
)

// Apply executes an edit, and directs the group's link. feed is the end of the group's feed, or zero while that is
// off. forks means that the caller must begin a new feed, with the id Heir at the offset of Fork. The refusal is an
// error reply; after it nothing has changed.
func (s *State) Apply(e *Edit, link *upstream.State, feed backlog.Position, slot uint64) (forks bool, refusal string) {
	refusal = s.check(e, link, feed)
	if refusal != "" {
		return false, refusal
	}
	if e.Redirect {
		s.Source = e.Source
		link.Follow(s.Source)
		return false, ""
	}
	switch {
	case e.starts():
		if e.renews(link) && link.Address == e.Source {
			link.Phase = upstream.Stopped // so that Follow begins a new link at once
		}
		s.Source = e.Source
		s.Sentinels = e.Sentinels
		link.Login = e.Login
		link.Follow(s.Source)
	case s.Phase == Switching && e.Phase == Switched:
		sum := sha256.Sum256(binary.LittleEndian.AppendUint64([]byte(e.At.String()), slot))
		s.Fork, s.Heir, forks = e.At, backlog.ID(sum[:len(s.Heir)]), true
		link.Follow("")
	case s.Phase == Returning && e.Phase == Restoring:
		link.Follow(s.Source)
		link.Position = upstream.Position{ID: feed.ID.String(), Offset: feed.Offset}
	case s.Phase == Restoring && e.Phase == Returning:
		link.Follow("")
	}
	s.Version = s.Version + 1
	s.Phase = e.Phase
	s.Notes = e.Notes
	s.Guarded = e.Guarded
	return forks, ""
}

func (s *State) check(e *Edit, link *upstream.State, feed backlog.Position) (refusal string) {
	switch {
	case e.Version != s.Version || e.Redirect && !s.Watches():
		return CodeOutdated + " the move has changed meanwhile, and is in the phase " + s.Phase.String()
	case e.Redirect:
	case e.Phase == None || e.Phase != s.Phase && !slices.Contains(successors[s.Phase], e.Phase) || s.Phase == None && !e.starts():
		return fmt.Sprintf("ERR a move cannot go from the phase %v to %v", s.Phase, e.Phase)
	case e.Phase == Switching && e.Source != s.Source:
		return CodeOutdated + " the group follows " + s.Source + " now"
	case s.Phase == Switching && e.Phase == Switched && link.Position != (upstream.Position{ID: e.At.ID.String(), Offset: e.At.Offset}):
		return fmt.Sprintf("%s the group is at %s:%d, and the source at %v", CodeMismatch, link.ID, link.Offset, e.At)
	case s.Phase == Returning && e.Phase == Restoring && (feed != e.At || feed == backlog.Position{}):
		return fmt.Sprintf("%s the feed ends at %v, and the source at %v", CodeMismatch, feed, e.At)
	}
	return ""
}
