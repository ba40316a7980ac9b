package main

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/server"
	"diskv/server/join"
	"diskv/server/transport"
)

// An empty directory does not tell a new group from a lost disk, or from a new group in an old
// sharded cluster. So a member that reads a setting as meant asks the other members and the
// shardmasters, until one of them takes it literally or all have denied that.

const (
	askTimeout = 2 * time.Second
	askEvery   = time.Second
)

// answer is the reading of another member.
type answer int

const (
	silent answer = iota
	notLiteral
	isLiteral
)

// question asks one member for its reading of a setting.
type question func(ctx context.Context, m otherMember, s *setting) answer

// otherMember is an address, with the credentials of this member.
type otherMember struct {
	address     string
	credentials transport.Credentials
}

// exchange proves the secret, and sends a command if there is one.
func (m otherMember) exchange(ctx context.Context, command ...string) (reply resp.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := join.Dial(ctx, m.credentials, m.address)
	if err != nil || len(command) == 0 {
		return reply, err
	}
	return conn.Do(command...)
}

// askSecret demands the proof of each literal line, because anybody can guess a comment.
func askSecret(ctx context.Context, m otherMember, s *setting) answer {
	refuses := func(secret transport.Secret) bool {
		m.credentials.Secret = secret
		_, err := m.exchange(ctx)
		return err != nil
	}
	running := s.unclear == nil && !refuses(transport.Secret(s.meant))
	switch {
	case !slices.ContainsFunc(transport.Secret(s.literal).Lines(), refuses):
		return isLiteral
	case running:
		return notLiteral
	}
	return silent
}

// askPassword names no user, so that a default user without a password refuses too.
func askPassword(ctx context.Context, m otherMember, s *setting) answer {
	if m.credentials.Secret == "" {
		return notLiteral // only a proven member may see the password
	}
	switch reply, err := m.exchange(ctx, "AUTH", s.literal); {
	case err != nil || verdict.CodeOf(reply.Err()) == "LOADING":
		return silent
	case reply.Err() == nil:
		return isLiteral
	}
	return notLiteral
}

func askArchive(ctx context.Context, m otherMember, s *setting) answer {
	switch reply, err := m.exchange(ctx, "CONFIG", "GET", "archive"); {
	case err != nil || len(reply.Elems) != 2:
		return silent
	case string(reply.Elems[1].Str) == s.literal:
		return isLiteral
	}
	return notLiteral
}

// inquiry tracks the members that still owe an answer about each setting.
type inquiry struct {
	all         settings
	others      []string
	owing       map[*setting][]string
	credentials transport.Credentials
}

func newInquiry(all settings, o server.Options) *inquiry {
	q := &inquiry{all: all, others: slices.Clone(o.Shardmasters), owing: map[*setting][]string{}}
	if join.Needed(&o) {
		q.others = append(q.others, o.Join...)
	}
	for i, address := range o.Peers {
		if i != o.Index && address != "" {
			q.others = append(q.others, address)
		}
	}
	for _, s := range all {
		if s.possible && !s.kept && len(q.others) > 0 {
			q.owing[s] = q.others
		}
	}
	if o.TLS.Cert != "" && len(q.owing) > 0 {
		var err error
		q.credentials.Certificates, err = o.TLS.Follow(slog.New(slog.DiscardHandler))
		if err != nil {
			clear(q.owing) // server.Open reports the error
		}
	}
	return q
}

// round asks once, and reports whether a setting has become literal.
func (q *inquiry) round(ctx context.Context) (changed bool) {
	for _, s := range q.all {
		var o server.Options
		_ = q.all.apply(&o) // another member may still settle an unclear setting
		q.credentials.Secret = o.ClusterSecret
		asked := q.owing[s]
		answers := make([]answer, len(asked))
		var asking sync.WaitGroup
		for i, address := range asked {
			asking.Go(func() { answers[i] = s.ask(ctx, otherMember{address, q.credentials}, s) })
		}
		asking.Wait()
		delete(q.owing, s)
		if slices.Contains(answers, isLiteral) {
			s.kept, changed = true, true
			continue
		}
		for i, address := range asked {
			if answers[i] == silent {
				q.owing[s] = append(q.owing[s], address)
			}
		}
	}
	return changed
}

// awaitChange repeats the rounds, and reports whether a setting has become literal. It returns
// false when ctx ends or all members have answered.
func (q *inquiry) awaitChange(ctx context.Context) bool {
	for len(q.owing) > 0 && pause(ctx) {
		if q.round(ctx) {
			return true
		}
	}
	return false
}

// awaitStored repeats the rounds until each stored setting has one answer. A new group would
// otherwise keep another password than the rest of its cluster. It returns false when ctx ends.
func (q *inquiry) awaitStored(ctx context.Context, logger *slog.Logger) bool {
	for _, s := range q.all {
		unanswered := func() bool { return s.stored && len(q.owing[s]) == len(q.others) }
		if unanswered() {
			logger.Warn("waiting for a shardmaster, because release 0.1 reads a setting differently: "+
				"start one with the same cluster secret, or leave only the value in the source", "setting", s.name, "source", s.source)
		}
		for unanswered() {
			if !pause(ctx) {
				return false
			}
			q.round(ctx)
		}
	}
	return true
}

// pause waits between two rounds. It returns false when ctx ends.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(askEvery):
		return true
	}
}
