package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// slowAfter is the time without a reply after which the client asks another
// member for the current leader.
const slowAfter = time.Second

// call is one command on its way through the cluster. The client sends it until
// a reply is final.
type call struct {
	what    string // for errors
	encoded []byte // not changed
	// lane returns the lane of the next attempt.
	lane func() int
	// target returns the group that serves the command, or nil while the client
	// does not know it.
	target func() *group
	// moved records a redirect, or returns false if it cannot be followed. learn refreshes
	// the routes, preferably from members of the group; the group may be nil.
	moved func(addr string) bool
	learn func(*group)
	// moving records a sign that the shard is migrating (true) or has arrived
	// (false). It is nil for a command without a shard.
	moving func(is bool)
	// write marks a command that must not run twice. After it was sent, only a
	// reply can show that it was not executed.
	write bool
	// ownGroup marks a command that another group would answer with its own data.
	ownGroup bool

	redirected bool     // the last reply has named the leader
	detours    []string // the addresses tried in place of a leader that is down
	unsure     bool     // a copy was sent and its outcome is unknown
	last       error    // the last failure, for the error
}

// perform sends a call until a reply is final or ctx ends.
func (n *network) perform(ctx context.Context, c *call) (Value, error) {
	var wait backoff
	for {
		if ctx.Err() != nil {
			return Value{}, c.failure(ended(ctx))
		}
		if n.ctx.Err() != nil {
			return Value{}, c.failure(ErrClosed)
		}
		g := c.target()
		if g == nil {
			c.last = errNoRoute
			c.learn(nil)
			wait.wait(ctx)
			continue
		}
		leader := g.leader()
		addr := n.choose(c, g, leader)
		v, sent, err := n.exchange(ctx, addr, c.lane(), c.encoded, func() bool {
			c.learn(g)
			now := c.target()
			return now != nil && now.leader() != leader
		})
		if err != nil {
			c.unsure = c.unsure || sent && c.write
			if errors.Is(err, ErrClosed) || errors.As(err, new(*resp.LimitError)) && !c.write {
				return Value{}, c.failure(err) // a retry would fail in the same way
			}
			if refusesLogin(err) {
				return Value{}, c.failure(fmt.Errorf("%w: %w", ErrLogin, err))
			}
			if ctx.Err() == nil { // the member is not to blame when ctx ends
				c.note(addr, err)
				if !n.isDown(addr) { // otherwise choose finds the next address
					g.suspect(addr)
				}
				c.learn(g)
				wait.wait(ctx)
			}
			continue
		}
		if c.unsure && (refusesLogin(v.Err()) || verdict.Forgotten(v)) {
			return Value{}, c.failure(errors.New(string(v.Str))) // an earlier copy may meet another state
		}
		outcome := verdict.Of(v)
		if c.moving != nil && (outcome == verdict.Decided || verdict.CodeOf(v.Err()) == verdict.TryAgain) {
			c.moving(outcome != verdict.Decided)
		}
		if outcome == verdict.Decided || outcome == verdict.Refused && !c.unsure {
			return v, v.Err()
		}
		earlier := c.last
		c.note(addr, v.Err())
		switch {
		case outcome == verdict.Elsewhere:
			to, ok := parseMoved(string(v.Str))
			c.redirected = ok && c.moved(to)
			if !c.redirected {
				g.suspect(addr)
			}
			if c.redirected && earlier != nil && n.isDown(to) {
				c.last = earlier // the reason why the redirect leads nowhere
			}
			wait.moved(ctx)
			continue
		case outcome == verdict.Again && verdict.CodeOf(v.Err()) != verdict.TryAgain:
			g.suspect(addr) // another member may know the leader
			c.learn(g)
		case outcome == verdict.Unknown:
			c.unsure = c.unsure || c.write
			c.learn(g)
		}
		wait.wait(ctx)
	}
}

func (c *call) note(addr string, err error) { c.last = fmt.Errorf("%s: %w", addr, err) }

// failure returns the error of a call without a final reply. It quotes the last
// failure as plain text, because an error reply in it does not answer this
// call.
func (c *call) failure(err error) error {
	if c.last != nil {
		err = fmt.Errorf("%w; last error: %v", err, c.last) //nolint:errorlint // see above
	}
	switch {
	case c.unsure:
		return fmt.Errorf("%s: %w: %w", c.what, ErrUnknownOutcome, err)
	case c.write:
		return fmt.Errorf("%s: not executed: %w", c.what, err)
	}
	return fmt.Errorf("%s: %w", c.what, err)
}

// ended returns the error of ctx, together with its cause if that is a
// different error.
func ended(ctx context.Context) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if errors.Is(cause, err) {
		return cause
	}
	return fmt.Errorf("%w: %w", cause, err)
}

// describe names a command and its key for error messages.
func describe(name, key []byte) string {
	const most = 64
	s := strings.ToUpper(string(name[:min(len(name), most)]))
	if len(key) == 0 {
		return s
	}
	if len(key) > most {
		return fmt.Sprintf("%s %q...", s, key[:most])
	}
	return fmt.Sprintf("%s %q", s, key)
}
