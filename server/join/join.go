// Package join finds the place of a member that its options do not describe. An empty member asks a
// running group for one, and its data directory keeps the answer for all later starts.
//
//	err := join.Run(ctx, options) // does nothing without Options.Join, or in a used directory
//	join.Resume(&options)
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/datadir"
	"diskv/internal/redis/verdict"
	"diskv/paxos"
	"diskv/server/config"
)

const (
	askTimeout   = 15 * time.Second
	firstPause   = 100 * time.Millisecond
	longestPause = 2 * time.Second
	repeatReason = time.Minute // between two log lines with the same reason for waiting
)

// Resume completes options with the place that their directory has, and returns it. Without a place
// it changes nothing. A Group of 0 and the plain Service count as not given.
func Resume(o *config.Options) *datadir.Place {
	p := datadir.ReadPlace(o.FS, o.Dir)
	if p == nil {
		return nil
	}
	o.Group, o.Service = cmp.Or(o.Group, p.Group), cmp.Or(o.Service, p.Service)
	if len(o.Shardmasters) == 0 && o.Service == paxos.ServiceSharded {
		o.Shardmasters = p.Shardmasters
	}
	addresses := p.Addresses
	if p.Number == 0 && (len(addresses) == 0 || len(o.Peers) == p.Size && !p.Outdates(o.Peers)) {
		addresses = o.Peers // the group has no replicated addresses
	}
	o.Resume(p.Index, p.Size, addresses)
	return p
}

// Needed reports whether [Run] has to ask the group.
func Needed(o *config.Options) bool {
	return len(o.Join) > 0 && (datadir.Unplaced(o.FS, o.Dir) || o.AwaitPlace && datadir.Retired(o.FS, o.Dir))
}

// Check returns the reason why [Run] would refuse some options before it asks the group.
func Check(o *config.Options) error {
	_, err := prepare(*o)
	return err
}

// prepare returns the complete options for asking the group, or nil if that is not needed.
func prepare(o config.Options) (*config.Options, error) {
	if !Needed(&o) {
		if id, ok := datadir.ReadIdentity(o.FS, o.Dir); ok && id.Alone() && len(o.Join) > 0 {
			return nil, fmt.Errorf("--join: data directory %s belongs to a separate single node, and two stores cannot merge:"+
				" give an empty --dir to join, or omit --join to keep that node", o.Dir)
		}
		return nil, nil
	}
	if len(o.Peers) > 0 {
		return nil, errors.New("--join: --peers forms a new group, and --join enters one that runs: give only one of them")
	}
	if err := o.Complete(); err != nil {
		return nil, err
	}
	if len(othersOf(&o)) == 0 {
		return nil, fmt.Errorf("--join %s is this member's own address: give that of a member that runs, or another --listen", o.OwnAddress())
	}
	return &o, nil
}

// othersOf returns the addresses of Options.Join without the member's own.
func othersOf(o *config.Options) []string {
	return slices.DeleteFunc(slices.Clone(o.Join), func(a string) bool { return a == o.OwnAddress() })
}

// Run gets a place for an empty member, and stores it in the directory. It waits while the group is
// unreachable or busy, until ctx ends. It may be interrupted at any time, because the group gives an
// address the same place again.
func Run(ctx context.Context, given config.Options) error {
	o, err := prepare(given)
	if o == nil {
		return err
	}
	if err := o.LoadTLS(); err != nil {
		return err
	}
	j := &joiner{o: o, own: o.OwnAddress(), members: othersOf(o), said: map[string]time.Time{}}
	take := datadir.TakePlace
	if datadir.Retired(o.FS, o.Dir) {
		take = datadir.RetakePlace
	}
	return take(o.FS, o.Dir, func() (*datadir.Place, error) { return j.insist(ctx) })
}

// joiner asks the members of Options.Join in turn.
type joiner struct {
	o        *config.Options
	own      string
	members  []string
	said     map[string]time.Time // when each reason for waiting was last logged
	unseenAt time.Time            // when the archive first lacked the history of the group
}

// waitError is the reason why an attempt has failed, if a later one may succeed.
type waitError struct{ error }

// ReplaceError is the group's refusal of Options.Replace. Only an operator may repeat the attempt: a
// supervisor that did so would take the place of a healthy member during its next restart.
type ReplaceError struct{ error }

func (j *joiner) insist(ctx context.Context) (*datadir.Place, error) {
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		for _, member := range j.members {
			p, err := j.attempt(ctx, member)
			switch {
			case err == nil:
				j.o.Logger.Info("the group has a place for this member", "group", p.Group, "member", p.Index, "address", j.own, "cluster", p.Cluster.String())
				return p, nil
			case ctx.Err() != nil:
				return nil, ctx.Err()
			case !errors.As(err, new(waitError)):
				return nil, err
			}
			j.say(member, err)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(pause):
		}
	}
}

// say logs a reason for waiting, unless it is a recent one.
func (j *joiner) say(member string, reason error) {
	kind := member + strings.Map(withoutDigits, reason.Error()) // errors of sockets name changing ports
	if last, ok := j.said[kind]; !ok || time.Since(last) >= repeatReason {
		j.said[kind] = time.Now()
		j.o.Logger.Warn("waiting to join the group", "member", member, "reason", reason)
	}
}

func withoutDigits(r rune) rune {
	if '0' <= r && r <= '9' {
		return -1
	}
	return r
}

// attempt checks this member against the group before it asks for a place, because a place for a
// member that cannot start would need a removal.
func (j *joiner) attempt(ctx context.Context, member string) (*datadir.Place, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := Dial(ctx, j.o.Credentials(), member)
	if err != nil {
		return nil, waitError{err}
	}
	group, asked, err := askFully(conn, member, "DESCRIBE")
	if err == nil {
		err = j.check(group, conn)
	}
	if err == nil {
		err = j.checkDemands(ctx, group, asked)
	}
	if err != nil {
		return nil, err
	}
	switch {
	case j.o.Replace != nil:
		p, err := ask(conn, member, "JOIN", j.own, "REPLACE", strconv.Itoa(*j.o.Replace))
		if err != nil && !errors.As(err, new(waitError)) {
			err = &ReplaceError{err}
		}
		return p, err
	case j.o.AwaitPlace:
		return ask(conn, member, "JOIN", j.own, "RESERVED")
	}
	return ask(conn, member, "JOIN", j.own)
}

// ask sends a subcommand of DISKV.MEMBERS.
func ask(conn *Conn, member string, words ...string) (*datadir.Place, error) {
	p, _, err := askFully(conn, member, words...)
	return p, err
}

// askFully also returns all fields of the reply.
func askFully(conn *Conn, member string, words ...string) (*datadir.Place, demands, error) {
	reply, err := conn.Do(append([]string{"DISKV.MEMBERS"}, words...)...)
	if err != nil {
		return nil, nil, waitError{err}
	}
	if err := reply.Err(); err != nil {
		return nil, nil, refusal(member, err)
	}
	p, err := parsePlace(reply, words[0] == "JOIN")
	if err != nil {
		return nil, nil, fmt.Errorf("--join %s: unexpected reply to DISKV.MEMBERS %s: %w", member, words[0], err)
	}
	return p, fieldsOf(reply), nil
}

// refusal explains the error reply of a member.
func refusal(member string, err error) error {
	switch code := verdict.CodeOf(err); {
	case verdict.InvitesRetry(code), code == verdict.UnknownResult, strings.Contains(err.Error(), "max number of clients"):
		return waitError{err}
	case code == "NOAUTH" || code == "NOPERM":
		return fmt.Errorf("--join %s: the group admits only members with its secret: give the --cluster-secret-file of the others (%w)", member, err)
	case strings.Contains(err.Error(), "unknown command"):
		return fmt.Errorf("--join %s: that server is no diskv, or %w (%w)", member, errOldGroup, err)
	}
	return fmt.Errorf("--join %s: %s", member, strings.TrimPrefix(err.Error(), "ERR "))
}
