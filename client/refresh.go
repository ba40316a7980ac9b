package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
)

const (
	// learnTimeout limits the wait for one member's description of the cluster,
	// because other members may answer sooner.
	learnTimeout = 500 * time.Millisecond
	// learnPause separates two refreshes. A hundred callers that are redirected
	// at once need only one answer.
	learnPause = 20 * time.Millisecond
	// learnInterval is the longest time without a refresh. A former leader that forwards
	// commands never reveals the next one.
	learnInterval = 10 * time.Second
)

var askRoutes = resp.AppendCommand(nil, []byte("DISKV.ROUTES"))

// refresher refreshes the routes on demand, by asking the members.
type refresher struct {
	net    *network
	routes *routes
	kick   chan struct{} // capacity 1
	about  atomic.Pointer[group]

	turn int // rotates the first member to ask; belongs to the goroutine
}

// learn requests a refresh of the routes. The members of g know its leader
// best, so the refresher asks them first. g may be nil.
func (l *refresher) learn(g *group) {
	if g != nil {
		l.about.Store(g)
	}
	select {
	case l.kick <- struct{}{}:
	default:
	}
}

// run is the refresher's goroutine.
func (l *refresher) run() {
	for {
		select {
		case <-l.kick:
		case <-time.After(learnInterval):
		case <-l.net.ctx.Done():
			return
		}
		_ = l.refresh(l.net.ctx, learnTimeout) // a failed call requests the next refresh
		select {
		case <-time.After(learnPause):
		case <-l.net.ctx.Done():
			return
		}
	}
}

// describe refreshes the routes for a waiting caller. If no member answered in
// time, it asks again with a longer limit.
func (l *refresher) describe(ctx context.Context) error {
	err := l.refresh(ctx, learnTimeout)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = l.refresh(ctx, l.net.opt.StallTimeout)
	}
	return err
}

// refresh asks one member after the other until one describes the cluster. Each
// has the given time at most. refresh also returns nil if members answered but
// none of them knows a group that serves.
func (l *refresher) refresh(ctx context.Context, each time.Duration) error {
	var ask []string
	if g := l.about.Swap(nil); g != nil {
		ask = rotated(g.members, l.turn)
	}
	for _, addr := range rotated(l.addresses(), l.turn) {
		if !slices.Contains(ask, addr) {
			ask = append(ask, addr)
		}
	}
	l.turn++
	var failures []error
	answered := false
	for _, addr := range ask {
		ranges, err := l.ask(ctx, addr, each)
		switch {
		case err != nil:
			failures = append(failures, fmt.Errorf("%s: %w", addr, err))
		case len(ranges) > 0:
			l.net.trust.locate(ranges)
			l.routes.install(ranges, l.net.trust.advertised(addr))
			for _, r := range ranges {
				l.net.revive(r.members[0])
			}
			l.net.keep(func(addr string) bool {
				return l.net.trust.isGiven(addr) || slices.Contains(l.routes.members(), addr)
			})
			return nil
		default:
			answered = true
		}
		if ctx.Err() != nil {
			break
		}
	}
	if answered {
		return nil
	}
	if ctx.Err() == nil {
		if l.net.startOver() {
			return l.refresh(ctx, each)
		}
	}
	return multiError(failures)
}

// addresses returns the given addresses in their order, and then the other members.
func (l *refresher) addresses() []string {
	others := slices.DeleteFunc(l.routes.members(), l.net.trust.isGiven)
	slices.Sort(others)
	return slices.Concat(l.net.trust.given, slices.Compact(others))
}

// rotated returns a copy that starts at a different element each turn.
func rotated(addrs []string, turn int) []string {
	at := turn % max(len(addrs), 1)
	return slices.Concat(addrs[at:], addrs[:at])
}

func (l *refresher) ask(ctx context.Context, addr string, limit time.Duration) ([]slotRange, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	v, _, err := l.net.exchange(ctx, addr, laneRead, askRoutes, nil)
	if err != nil {
		return nil, err
	}
	if l.net.trust.takeRefused() {
		if c, err := l.net.connect(ctx, addr, laneRead, nil); err == nil {
			c.proven.Store(false) // its next use asks for its ids again
		}
	}
	return parseSlots(v, addr)
}
