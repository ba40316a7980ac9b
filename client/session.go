package client

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/shard"
)

// A session expires after an hour of the cluster's log time, which may differ
// from the local clock. No write starts on a session older than sessionUse, and
// no retry on one older than sessionStop. So every write has time for retries,
// and no retry meets a forgotten session.
const (
	sessionUse  = 20 * time.Minute
	sessionStop = 40 * time.Minute
)

// session numbers writes, one at a time. A write with an unknown outcome keeps
// its number. Once the group has executed a later write of the session, it
// refuses all copies of earlier ones.
type session struct {
	id      string
	created time.Time // local time, not later than the actual creation
	seq     uint64    // number of the last write
}

// sessions is the pool of idle sessions. It grows to the highest number of
// concurrent writes.
type sessions struct {
	use, stop time.Duration

	mu   sync.Mutex
	idle []*session // a stack: take returns the session used last
}

// take returns an idle session younger than use, or nil.
func (p *sessions) take() *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 {
		s := p.idle[len(p.idle)-1]
		p.idle[len(p.idle)-1] = nil
		p.idle = p.idle[:len(p.idle)-1]
		if time.Since(s.created) < p.use {
			return s
		}
	}
	return nil
}

// put returns a session to the pool. Copies of an abandoned write may still be
// on their way.
func (p *sessions) put(s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
}

var newSession = resp.AppendCommand(nil, []byte("DISKV.SESSION"))

// session returns an idle session, or a new one from the group of a shard.
func (c *Client) session(ctx context.Context, id shard.ID) (*session, error) {
	if s := c.sessions.take(); s != nil {
		return s, nil
	}
	s := &session{created: time.Now()}
	v, err := c.net.perform(ctx, c.call("DISKV.SESSION", laneRead, newSession, id))
	if err != nil {
		return nil, fmt.Errorf("begin a session: %w", err)
	}
	if v.Kind != resp.KindBulk || len(v.Str) == 0 {
		return nil, unexpected("DISKV.SESSION", v)
	}
	s.id = string(v.Str)
	return s, nil
}

var once = []byte("DISKV.ONCE")

// write executes a command exactly once, unless it returns an unknown outcome.
func (c *Client) write(ctx context.Context, cmd Command) (Value, error) {
	key := cmd.key()
	id := shard.Of(key)
	what := describe(cmd.Args[0], key)
	select {
	case c.writing <- struct{}{}:
		defer func() { <-c.writing }()
	case <-ctx.Done():
		return Value{}, fmt.Errorf("%s: not executed: %d writes are in flight: %w", what, cap(c.writing), ended(ctx))
	}
	var wait backoff
	for {
		s, err := c.session(ctx, id)
		if err != nil {
			return Value{}, fmt.Errorf("%s: not executed: %w", what, err)
		}
		s.seq++
		call := c.call(what, laneWrite, cmd.encode(once, key, []byte(s.id), strconv.AppendUint(nil, s.seq, 10)), id)
		call.write = true
		opCtx, cancel := context.WithDeadlineCause(ctx, s.created.Add(c.sessions.stop), errSessionExpiring)
		v, err := c.net.perform(opCtx, call)
		cancel()
		switch verdict.CodeOf(err) {
		case verdict.SessionExpired, verdict.StaleSeq, verdict.SessionInvalid:
			// The session is unusable. It has expired despite the local clock,
			// another client uses it, or the group's clock is far behind. If
			// only this copy was sent, nothing was executed.
			if call.unsure {
				return Value{}, fmt.Errorf("%s: %w: %v", what, ErrUnknownOutcome, err) //nolint:errorlint // not the reply of the command
			}
			wait.wait(ctx)
			if ctx.Err() != nil {
				return Value{}, fmt.Errorf("%s: not executed: %w; last error: %v", what, ended(ctx), err) //nolint:errorlint // as above
			}
			continue
		}
		c.sessions.put(s)
		if verdict.CodeOf(err) == verdict.ReplyNotKept {
			return Value{}, fmt.Errorf("%s: %w", what, ErrReplyNotKept)
		}
		return v, err
	}
}
