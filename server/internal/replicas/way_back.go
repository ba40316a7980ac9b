package replicas

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/release"
	"diskv/internal/switchover"
	"diskv/internal/upstream"
	"diskv/kv"
)

// After a switch, the old primary follows one member, and may change to another. No member can tell from its own links that
// it is gone. So each member with such a link says so when it renews the feed, and all of them notice the silence. Any server counts
// as the old primary, because NAT may hide its address. A standby of diskv and a tool name no port, and do not count.

// lostAfter is the silence after which the old primary counts as lost.
const lostAfter = 3 * pingInterval

// wayBack watches these reports.
type wayBack struct {
	last atomic.Pointer[sighting] // nil unless the move is in the phase Switched
}

// sighting is the last report, or the beginning of the watch.
type sighting struct {
	source   string
	followed uint64        // the count of the backlog
	at       time.Duration // uptime
	reported bool          // all members run a release that reports
}

// observe notes a new report. It runs on the loop.
func (w *wayBack) observe(s *kv.Store, now time.Duration) {
	move, last := s.Switchover(), w.last.Load()
	if move.Phase != switchover.Switched {
		if last != nil {
			w.last.Store(nil)
		}
		return
	}
	followed, reported := uint64(0), s.Level() >= release.GuardedWayBack
	if feed := s.Feed(); feed != nil {
		followed = feed.Followed
	}
	if last == nil || followed != 0 && followed != last.followed || reported != last.reported {
		w.last.Store(&sighting{move.Source, followed, now, reported})
	}
}

// feedsServer reports whether a Redis or Valkey follows this member.
func (h *Hub) feedsServer() bool {
	return slices.ContainsFunc(h.all(), func(l *Link) bool { return l.wishes.port != 0 && !l.wishes.copyOnly && l.phase.Load() != measuring })
}

// WayBackClosed returns one line with the reason why the old primary of a move does not follow the group, and the next step. It
// is empty if it does, and without a switch. Only the member that refuses the old primary knows the key.
func (h *Hub) WayBackClosed() string {
	last := h.wayBack.last.Load()
	if last == nil {
		return ""
	}
	if r := h.Refusal(); r != nil {
		return upstream.Line(fmt.Sprintf("%s no longer follows: %s; it goes on by itself once that data is deleted", r.Replica, r.Reason))
	}
	if !last.reported || h.feedsServer() || h.node.Uptime() < last.at+lostAfter {
		return ""
	}
	return fmt.Sprintf("the old primary %s has no link to the group: see diskvctl migrate status, or end the move with diskvctl migrate finish", last.source)
}
