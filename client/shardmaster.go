package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/shard"
)

// ErrConfigChanged means that a conditional change ([Shardmaster.If]) was not
// made, because its config is no longer the newest.
var ErrConfigChanged = errors.New("the config has changed")

// Shardmaster is a client of the shardmasters, which assign shards to groups.
// It is safe for concurrent use.
//
// The client repeats a change after a lost reply, and a repeated change has no
// further effect. Concurrent administrators should use [Shardmaster.If] to bind
// their changes to the config that they have seen. After [ErrUnknownOutcome],
// the newest config shows whether the change was made.
type Shardmaster struct {
	*masters
	bound bool
	num   uint64
}

// masters is the state that all views of a Shardmaster share.
type masters struct {
	net *network
	mu  sync.Mutex
	all *group
}

// OpenShardmaster connects to the shardmasters through any of them. It waits
// for one until ctx ends. Afterwards ctx has no effect on the client.
func OpenShardmaster(ctx context.Context, addrs ...string) (*Shardmaster, error) {
	return Options{}.OpenShardmaster(ctx, addrs...)
}

// OpenShardmaster is [OpenShardmaster] with settings.
func (o Options) OpenShardmaster(ctx context.Context, addrs ...string) (*Shardmaster, error) {
	o.setDefaults()
	return o.openShardmaster(ctx, newTrust(addrs), addrs)
}

// OpenShardmaster connects to the shardmasters of c's cluster, with c's options. Use it for
// addresses that the cluster has advertised: it refuses the shardmasters of another cluster.
func (c *Client) OpenShardmaster(ctx context.Context, addrs ...string) (*Shardmaster, error) {
	return c.net.opt.openShardmaster(ctx, c.net.trust, addrs)
}

func (o *Options) openShardmaster(ctx context.Context, t *trust, addrs []string) (*Shardmaster, error) {
	if err := checkAddresses(addrs); err != nil {
		return nil, err
	}
	n := newNetwork(*o, t)
	all := newGroup(slices.Clone(addrs))
	err := o.reach(ctx, func(ctx context.Context) error {
		err := n.findMaster(ctx, all, learnTimeout)
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			err = n.findMaster(ctx, all, o.StallTimeout)
		}
		return err
	})
	if err != nil {
		n.close()
		return nil, err
	}
	return &Shardmaster{masters: &masters{net: n, all: all}}, nil
}

// findMaster greets all shardmasters, each for some time at most, so that one that hangs hides no other. Calls then begin at the
// first one that has answered.
func (n *network) findMaster(ctx context.Context, all *group, each time.Duration) error {
	var failures []error
	found := false
	for _, addr := range all.members {
		limited, cancel := context.WithTimeout(ctx, each)
		_, err := n.ask(limited, addr, Query("PING"))
		cancel()
		if err != nil {
			failures = append(failures, err)
		} else if !found {
			found = all.lead(addr)
			each = learnTimeout
		}
	}
	if !found {
		return multiError(failures)
	}
	return nil
}

// Close closes all connections, also for the views that [Shardmaster.If]
// returned.
func (s *Shardmaster) Close() { s.net.close() }

// If returns a view of s for conditional changes. They take effect only while
// config num is the newest, and otherwise fail with [ErrConfigChanged].
func (s *Shardmaster) If(num uint64) *Shardmaster { return &Shardmaster{s.masters, true, num} }

// Join adds a group to the cluster and gives it a share of the shards. For a
// group that is already a member, it updates the addresses. It returns the
// number of the newest config.
func (s *Shardmaster) Join(ctx context.Context, id shard.GroupID, servers []string) (uint64, error) {
	return s.change(ctx, append([]string{"JOIN", fmt.Sprint(id)}, servers...)...)
}

// Leave assigns all shards of a group to the other groups. The group's
// processes must run until it is drained.
func (s *Shardmaster) Leave(ctx context.Context, id shard.GroupID) (uint64, error) {
	return s.change(ctx, "LEAVE", fmt.Sprint(id))
}

// Forfeit gives up a lost group, with all data that only this group has. The
// other groups take over its shards. If the group comes back, it serves
// nothing.
func (s *Shardmaster) Forfeit(ctx context.Context, id shard.GroupID) (uint64, error) {
	return s.change(ctx, "FORFEIT", fmt.Sprint(id))
}

// Move assigns shards to a group. The next Join, Leave or Balance may move them
// again.
func (s *Shardmaster) Move(ctx context.Context, shards shard.Range, to shard.GroupID) (uint64, error) {
	return s.change(ctx, "MOVE", shards.String(), fmt.Sprint(to))
}

// Balance evens out the numbers of shards of the groups with as few moves as
// possible.
func (s *Shardmaster) Balance(ctx context.Context) (uint64, error) { return s.change(ctx, "BALANCE") }

// Newest returns the newest config.
func (s *Shardmaster) Newest(ctx context.Context) (*shard.Config, error) { return s.query(ctx) }

// Query returns the config with a number. The error reply is NOTYET for a
// future config and COMPACTED for one that the shardmasters no longer keep.
func (s *Shardmaster) Query(ctx context.Context, num uint64) (*shard.Config, error) {
	return s.query(ctx, strconv.FormatUint(num, 10))
}

// GroupState is the shardmasters' record of a group.
type GroupState struct {
	ID      shard.GroupID
	Leaving bool // absent from the newest config and not yet drained
	// Forfeited marks a group that was given up while others still take over
	// its shards.
	Forfeited bool
	Joined    uint64 // the config in which it joined
	Settled   uint64 // the newest config whose shards the group has reported as complete
	Drained   bool   // the group has reported that no other group waits for its shards
	Servers   []string
}

// Groups returns all groups that are members or still have shards to migrate.
func (s *Shardmaster) Groups(ctx context.Context) ([]GroupState, error) {
	v, err := s.do(ctx, false, "GROUPS")
	if err != nil {
		return nil, err
	}
	var out []GroupState
	for _, e := range v.Elems {
		f := e.Elems
		if len(f) < 5 || f[0].Kind != resp.KindInt || f[2].Kind != resp.KindInt || f[3].Kind != resp.KindInt || f[4].Kind != resp.KindInt {
			return nil, unexpected("DISKV.SHARDS GROUPS", e)
		}
		g := GroupState{
			ID: shard.GroupID(f[0].Int), Leaving: string(f[1].Str) != "member", Forfeited: string(f[1].Str) == "forfeited",
			Joined: uint64(f[2].Int), Settled: uint64(f[3].Int), Drained: f[4].Int != 0,
		}
		for _, a := range f[5:] {
			g.Servers = append(g.Servers, string(a.Str))
		}
		out = append(out, g)
	}
	return out, nil
}

func (s *Shardmaster) query(ctx context.Context, num ...string) (*shard.Config, error) {
	v, err := s.do(ctx, false, append([]string{"QUERY"}, num...)...)
	if err != nil {
		return nil, err
	}
	if v.Kind != resp.KindBulk {
		return nil, unexpected("DISKV.SHARDS QUERY", v)
	}
	return shard.DecodeConfig(v.Str)
}

func (s *Shardmaster) change(ctx context.Context, words ...string) (uint64, error) {
	if s.bound {
		words = append(words, "IF", strconv.FormatUint(s.num, 10))
	}
	v, err := s.do(ctx, true, words...)
	if err == nil && v.Kind != resp.KindInt {
		err = unexpected("DISKV.SHARDS "+words[0], v)
	}
	return uint64(v.Int), err
}

// do sends a command to the leader of the shardmasters.
func (s *Shardmaster) do(ctx context.Context, write bool, words ...string) (Value, error) {
	c := &call{
		what: "DISKV.SHARDS " + words[0], lane: onLaneRead, write: write,
		encoded: resp.AppendCommand(nil, Query(append([]string{"DISKV.SHARDS"}, words...)...).Args...),
		target:  s.target, moved: s.moved, learn: s.learn, ownGroup: true,
	}
	v, err := s.net.perform(ctx, c)
	if verdict.CodeOf(err) == codeConfigChanged {
		if c.unsure { // possibly changed by an earlier copy
			return v, fmt.Errorf("%s: %w: %v", c.what, ErrUnknownOutcome, err) //nolint:errorlint // not the reply of the change
		}
		err = fmt.Errorf("%w: %w", ErrConfigChanged, err)
	}
	return v, err
}

func (m *masters) target() *group {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.all
}

// learn follows shardmasters that have started anew at the given addresses.
func (m *masters) learn(g *group) {
	if !slices.ContainsFunc(g.members, func(addr string) bool { return !m.net.isDown(addr) }) {
		m.net.startOver()
	}
}

// moved records a redirect. The new leader may be a member that the client did
// not know.
func (m *masters) moved(addr string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.all.lead(addr) {
		m.all = newGroup(append(slices.Clone(m.all.members), addr))
		m.all.lead(addr)
	}
	return true
}
