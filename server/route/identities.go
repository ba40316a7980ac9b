package route

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"diskv/paxos"
	"diskv/shard"
	"diskv/shard/migrate"
)

// identities decides whether the other end of a connection belongs to this cluster.
//
// An address proves nothing. A founder that has lost its disk answers there as an empty plain store,
// and so may a rehearsal, or the retired members of a group that has begun anew. Each would
// acknowledge forwarded writes that the cluster never has. So the other end names its group and its
// incarnation before it gets a command, and the shardmasters say whether that incarnation is theirs.
// The shardmasters in turn prove themselves by knowing the incarnation of this group.
//
// Groups serve without their shardmasters. So an answer is remembered, and reviewed in the background.
// Without any answer, a group counts if it has the same shardmasters or routes to this one.
type identities struct {
	router *Router

	mu     sync.Mutex
	groups map[shard.GroupID]incarnations // 0: the shardmasters
	warned map[string]time.Time           // the last report of each refused address
}

// incarnations is the knowledge about one group.
type incarnations struct {
	current   paxos.ClusterID // 0: unknown
	confirmed bool            // the shardmasters have named current
	refuted   paxos.ClusterID // the last one that they have denied
}

// linkUse is the kind of requests that a connection carries.
type linkUse int

const (
	// forQuestions also admits a member of a group that has not formed yet.
	forQuestions linkUse = iota
	// forCommands of clients admits only the group that the config has at the address.
	forCommands
	// forMigrations admits any group at an address, because a migration may know newer addresses than its
	// config, and names the group in each request or reply. At a shardmaster it admits any incarnation
	// that has these shardmasters, because the census has to find new ones.
	forMigrations
)

const (
	// standingTimeout limits the wait for the shardmasters during a proof.
	standingTimeout = 500 * time.Millisecond
	// reviewInterval is the time between two questions about the remembered incarnations.
	reviewInterval = 2 * time.Second
)

func newIdentities(rt *Router) *identities {
	return &identities{router: rt, groups: make(map[shard.GroupID]incarnations), warned: make(map[string]time.Time)}
}

func (p *identities) of(group shard.GroupID) incarnations {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.groups[group]
}

// record notes the word of the shardmasters on an incarnation. With Unbound, it has passed without it.
func (p *identities) record(group shard.GroupID, incarnation paxos.ClusterID, b migrate.Binding) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.groups[group]
	switch {
	case b == migrate.Bound || b == migrate.Unbound:
		known = incarnations{current: incarnation, confirmed: b == migrate.Bound}
	case known.current == incarnation:
		known = incarnations{refuted: incarnation}
	default:
		known.refuted = incarnation
	}
	p.groups[group] = known
}

// admitter returns [outbound.admit] for connections of one use.
func (p *identities) admitter(use linkUse) func(context.Context, *link) error {
	return func(ctx context.Context, l *link) error { return p.admit(ctx, l, use) }
}

func (p *identities) admit(ctx context.Context, l *link, use linkUse) error {
	rt := p.router
	v, own := rt.View(), rt.node.Dir().Identity().Cluster
	if id := l.proven; l.addr == rt.addr || id != nil && (id.incarnation == own || id.incarnation == p.of(id.group).current) {
		return nil
	}
	if member, ok := v.Members.Find(l.addr); ok && use != forCommands && own != 0 && rt.connected(member) {
		l.proven = &identity{incarnation: own} // by the hello of the peers' connection
		return nil
	}
	l.proven = nil
	id, err := l.identify(ctx)
	if errors.Is(err, errOldRelease) {
		p.warn(l.addr, err)
	}
	if err != nil {
		return err
	}
	lasting, wrong, err := p.judge(ctx, l, id, use)
	switch {
	case err != nil:
		return err
	case wrong != "":
		return p.refuse(l.addr, id, wrong)
	case lasting:
		l.proven = &id
	}
	return nil
}

// judge returns the reason against a server, if there is one. An admission that is not lasting holds for
// one exchange.
func (p *identities) judge(ctx context.Context, l *link, id identity, use linkUse) (lasting bool, wrong string, err error) {
	rt := p.router
	v, own := rt.View(), rt.node.Dir().Identity().Cluster
	expected := rt.groupsAt(v, l.addr)
	switch {
	case id.incarnation == 0 && use == forCommands:
		return false, "which has not formed", nil
	case use != forMigrations && len(expected) > 0 && !slices.Contains(expected, id.group):
		return false, "and not of " + groupName(expected[0]), nil
	case id.incarnation == 0, id.group == v.group && own == 0:
		return false, "", nil // one side has no data and nothing to compare
	case id.incarnation == own:
		return true, "", nil
	case id.group == v.group || v.Plain():
		return false, fmt.Sprintf("and this group has %v", own), nil
	case id.shardmaster():
		lasting, wrong = p.judgeShardmaster(ctx, l.addr, id)
		return lasting, wrong, nil
	case !id.sharded():
		if p.mayBeConverting(ctx, id) {
			return false, "", p.postpone(l.addr, id)
		}
		return false, "and not of this sharded cluster", nil
	case id.incarnation == p.of(id.group).current:
		return true, "", nil
	case use != forMigrations || !rt.opts.Shardmaster():
	case id.masters == own:
		return false, "", nil
	default: // the group has not reached these shardmasters yet, or they have begun anew
		if ours, err := l.names(ctx, rt.OwnGroup().Servers); ours || err != nil {
			return false, "", err
		}
	}
	wrong, err = p.judgeGroup(ctx, l, id)
	return true, wrong, err
}

// mayBeConverting reports whether diskvctl cluster create explains why a server is still plain. The shardmasters
// list a group before it converts, and learn its incarnation only afterwards. A follower converts later still.
func (p *identities) mayBeConverting(ctx context.Context, id identity) bool {
	b := p.binding(ctx, id.group, id.incarnation)
	return b == migrate.Bound || b == migrate.Unbound && p.router.opts.Shardmaster()
}

// judgeShardmaster admits any shardmasters until some have known this group. The mover takes no config
// from the others, and tells the operator about them.
func (p *identities) judgeShardmaster(ctx context.Context, addr string, id identity) (lasting bool, wrong string) {
	known := p.of(0).current
	if id.incarnation == known {
		return true, ""
	}
	if p.knowUs(ctx, []string{addr}) {
		p.record(0, id.incarnation, migrate.Bound)
		return true, ""
	}
	if known != 0 {
		return false, fmt.Sprintf("which does not know this group; its shardmasters have %v", known)
	}
	return false, ""
}

// mayBeOurs reports whether judgeShardmaster admits the shardmaster with a cluster id.
func (p *identities) mayBeOurs(ctx context.Context, addr string, cluster paxos.ClusterID) bool {
	_, wrong := p.judgeShardmaster(ctx, addr, identity{incarnation: cluster})
	return wrong == ""
}

// judgeGroup returns the reason against an incarnation of another group that is not the remembered one.
func (p *identities) judgeGroup(ctx context.Context, l *link, id identity) (wrong string, err error) {
	rt := p.router
	b, known := p.binding(ctx, id.group, id.incarnation), p.of(id.group)
	switch masters := rt.Masters(); {
	case b == migrate.Bound:
	case b == migrate.Retired || b == migrate.Rival:
		p.record(id.group, id.incarnation, b)
		fallthrough
	case known.confirmed || known.refuted == id.incarnation:
		return fmt.Sprintf("which the shardmasters do not know as their group %d", id.group), nil
	case masters != 0 && id.masters != 0 && masters != id.masters:
		return fmt.Sprintf("whose shardmasters have cluster id %v instead of %v", id.masters, masters), nil
	case masters == 0 || id.masters == 0:
		if ours, err := l.names(ctx, slices.Concat(rt.Shardmasters(), rt.OwnGroup().Servers, rt.publishedServers())); err != nil || !ours {
			return "which knows neither this group nor its shardmasters", err
		}
	}
	p.record(id.group, id.incarnation, b)
	return "", nil
}

// binding returns the word of this cluster's shardmasters on an incarnation, or Unbound without one.
func (p *identities) binding(ctx context.Context, group shard.GroupID, incarnation paxos.ClusterID) migrate.Binding {
	rt := p.router
	if rt.opts.Shardmaster() {
		return p.ask(ctx, rt.probeLinks, []string{rt.addr}, group, incarnation)
	}
	b := p.ask(ctx, rt.queryLinks, rt.Shardmasters(), group, incarnation)
	if p.of(0).current == 0 {
		return migrate.Unbound // they may be those of another cluster
	}
	return b
}

// knowUs reports whether shardmasters know or have retired the incarnation of this group.
func (p *identities) knowUs(ctx context.Context, shardmasters []string) bool {
	rt := p.router
	b := p.ask(ctx, rt.probeLinks, shardmasters, rt.View().group, rt.node.Dir().Identity().Cluster)
	return b == migrate.Bound || b == migrate.Retired
}

func (p *identities) ask(ctx context.Context, links *outbound, shardmasters []string, group shard.GroupID, incarnation paxos.ClusterID) migrate.Binding {
	patience := standingTimeout
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/2) // the caller needs the rest
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	// A silent address must not use up the time of every question.
	answers := make(chan migrate.Binding, len(shardmasters))
	for _, addr := range shardmasters {
		go func() {
			v, _ := links.ask(ctx, []string{addr}, migrate.AskStanding(group, uint64(incarnation)))
			answers <- migrate.BindingOf(v)
		}()
	}
	for range shardmasters {
		if b := <-answers; b != migrate.Unbound {
			return b
		}
	}
	return migrate.Unbound
}

// review asks the shardmasters about the remembered incarnations. The connections to a retired one
// fail at their next use.
func (p *identities) review(ctx context.Context) {
	p.mu.Lock()
	groups := maps.Clone(p.groups)
	p.mu.Unlock()
	for group, known := range groups {
		if group == 0 || known.current == 0 || ctx.Err() != nil {
			continue
		}
		if b := p.binding(ctx, group, known.current); b != migrate.Unbound && p.of(group).current == known.current {
			p.record(group, known.current, b)
		}
	}
}

// refuse returns the error for a server that is not admitted, and logs it now and then.
func (p *identities) refuse(addr string, id identity, wrong string) error {
	err := fmt.Errorf("%s is %v, %s: stop that process, or give it the right directory", addr, id, wrong)
	if v := p.router.View(); id.group == v.group && v.OutsideCluster() {
		err = fmt.Errorf("this group has left its cluster, and the one at %s has joined under its number: give the clients other addresses, and stop this group", addr)
	}
	p.warn(addr, err)
	return err
}

// warn logs now and then why a server is not admitted.
func (p *identities) warn(addr string, err error) {
	if p.claimReport(addr) {
		p.router.node.Logger().Warn("a server at an address of this cluster gets no requests", "error", err)
	}
}

// postpone is refuse for a server that may be converting, which nobody should stop.
func (p *identities) postpone(addr string, id identity) error {
	err := fmt.Errorf("%s is still %v: if this lasts, check the address, and repeat diskvctl cluster create", addr, id)
	if p.claimReport(addr) {
		p.router.node.Logger().Info("waiting for a plain group to become a part of this cluster", "reason", err)
	}
	return err
}

// claimReport notes a report about an address. It returns false instead if there was a recent one.
func (p *identities) claimReport(addr string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.warned, func(_ string, at time.Time) bool { return time.Since(at) >= problemInterval })
	_, recent := p.warned[addr]
	if !recent {
		p.warned[addr] = time.Now()
	}
	return !recent
}

// groupsAt returns the groups that this member expects at an address. An address may pass from one
// group to another, and one from a redirect has none.
func (rt *Router) groupsAt(v *View, addr string) (groups []shard.GroupID) {
	if _, ok := v.Members.Find(addr); ok {
		groups = append(groups, v.group)
	}
	if slices.Contains(rt.Shardmasters(), addr) {
		groups = append(groups, 0)
	}
	if v.Placed != nil {
		for _, g := range v.Placed.Groups {
			if v.Leaders[g.ID] == addr || slices.Contains(rt.reach(g), addr) {
				groups = append(groups, g.ID)
			}
		}
	}
	return groups
}

// publishedServers returns the addresses that the config has for this group.
func (rt *Router) publishedServers() []string {
	v := rt.View()
	if v.Placed == nil {
		return nil
	}
	g, _ := v.Placed.Group(v.group)
	return g.Servers
}

func groupName(id shard.GroupID) string {
	if id == 0 {
		return "the shardmasters"
	}
	return fmt.Sprint("group ", id)
}

// problemInterval is the time between two reports of a lasting problem.
const problemInterval = 10 * time.Second
