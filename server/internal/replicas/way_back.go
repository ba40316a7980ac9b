package replicas

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/internal/sys/sockets"
	"diskv/kv"
)

// After a switch, the old primary follows one member, and may change to another. No member can tell from its own links that
// it is gone. So each member with such a link says so when it renews the feed, and all of them notice the silence.
//
// NAT may hide the address of the old primary, so any server counts until one has appeared under that address. From then on
// only that one does. A standby of diskv and a tool name no port, and do not count.

// lostAfter is the silence after which the old primary counts as lost.
const lostAfter = 3 * pingInterval

// wayBack watches these reports.
type wayBack struct {
	last      atomic.Pointer[sighting] // nil unless the move is in the phase Switched
	addresses atomic.Pointer[[]string] // of the source, with IP addresses for its host name
}

// sighting is the last report, or the beginning of the watch.
type sighting struct {
	source   string
	followed uint64        // the count of the backlog
	bySource uint64        // its count for the address of the source; 0: that has never appeared
	at       time.Duration // uptime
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
	seen := sighting{source: move.Source, at: now}
	if feed := s.Feed(); feed != nil {
		seen.followed = feed.Followed
		seen.bySource = feed.FollowedBySource
	}
	if last == nil || seen.renews(last) {
		w.last.Store(new(seen))
	}
}

// renews reports whether the counts have a later report of the old primary. Those of a new feed begin at 0.
func (s *sighting) renews(last *sighting) bool {
	if s.bySource != 0 || last.bySource != 0 {
		return s.bySource != 0 && s.bySource != last.bySource
	}
	return s.followed != 0 && s.followed != last.followed
}

// resolve looks the source up. After a failure it keeps the last addresses.
func (w *wayBack) resolve() {
	last := w.last.Load()
	if last == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	host, port, _ := net.SplitHostPort(last.source)
	ips, err := sockets.LookupIPAddr(ctx, host)
	if err != nil {
		return
	}
	var addresses []string
	for _, ip := range ips {
		addresses = append(addresses, net.JoinHostPort(ip.String(), port))
	}
	w.addresses.Store(&addresses)
}

func (w *wayBack) isSource(address string) bool {
	last, resolved := w.last.Load(), w.addresses.Load()
	return last != nil && (address == last.source || resolved != nil && slices.Contains(*resolved, address))
}

// report returns the prefix of the seed with which a member describes its links.
func (w *wayBack) report(links []*Link) (prefix string) {
	for _, l := range links {
		switch {
		case !l.feedsServer():
		case w.isSource(l.address()):
			return switchover.SourceSeed
		default:
			prefix = switchover.FollowedSeed
		}
	}
	return prefix
}

// feedsServer reports whether the replica is a living Redis or Valkey that has loaded its copy.
func (l *Link) feedsServer() bool {
	return l.replconf.port != 0 && !l.replconf.copyOnly && l.acknowledged.Load() > 0 && l.conn.Silence() < lostAfter
}

// WayBackClosed returns one line with the reason why the old primary of a move does not follow the group, and the next step. It
// is empty if it does, and without a switch. Only the member that refuses the old primary knows the key.
func (h *Hub) WayBackClosed() string {
	last := h.wayBack.last.Load()
	if last == nil {
		return ""
	}
	counts := func(address string) bool { return last.bySource == 0 || h.wayBack.isSource(address) }
	if r := h.Refusal(); r != nil && counts(r.Replica) {
		return upstream.Line(fmt.Sprintf("%s no longer follows: %s; it goes on by itself after that, or once that data is deleted", r.Replica, r.Reason))
	}
	follows := slices.ContainsFunc(h.all(), func(l *Link) bool { return l.feedsServer() && counts(l.address()) })
	if follows || h.node.Uptime() < last.at+lostAfter {
		return ""
	}
	return fmt.Sprintf("the old primary %s has no link to the group, or has not loaded its full copy: see diskvctl migrate status, or end the move with diskvctl migrate finish", last.source)
}
