package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/client"
	"diskv/internal/bytesize"
	"diskv/internal/health"
	"diskv/paxos"
	"diskv/shard"
)

// checkGroup returns an error if the config does not contain the group.
func checkGroup(c *shard.Config, id shard.GroupID) error {
	if _, ok := c.Group(id); ok {
		return nil
	}
	if len(c.Groups) == 0 {
		return fmt.Errorf("group %d is not in config %d, which has no groups: join one first", id, c.Num)
	}
	var ids []string
	for _, g := range c.Groups {
		ids = append(ids, fmt.Sprint(g.ID))
	}
	return fmt.Errorf("group %d is not in config %d (groups: %s)", id, c.Num, strings.Join(ids, ", "))
}

// checkJoin returns an error if the addresses are not the complete group id, in
// the order of its members.
func checkJoin(id shard.GroupID, members []member, masters []string) error {
	for i, m := range members {
		if errors.Is(m.err, client.ErrOtherCluster) {
			return fmt.Errorf("%w: start the group with --shardmasters %s, and run diskvctl where its addresses are valid", m.err, strings.Join(masters, ","))
		}
		if m.err != nil {
			continue // a minority may be down
		}
		switch {
		case m.info["service"] != "sharded":
			return fmt.Errorf("%s is a member of a %s group: start it with an empty directory and --shardmasters %s; diskvctl cluster create makes a plain group the first group of a new cluster",
				m.address, m.info["service"], strings.Join(masters, ","))
		case m.number("group") != uint64(id):
			return fmt.Errorf("%s is a member of group %s, not of group %d", m.address, m.info["group"], id)
		case m.number("members") != uint64(len(members)):
			return fmt.Errorf("%s says that group %d has %s members, not %d: list all of them", m.address, id, m.info["members"], len(members))
		case m.number("membership") == 0 && m.number("member") != uint64(i):
			return fmt.Errorf("%s is member %s of its group, not %d: list them in the order of --peers", m.address, m.info["member"], i)
		case slices.Index(m.peers(), m.address) != i && m.number("membership") > 0:
			return fmt.Errorf("%s is not voter number %d of its group: list the voters as diskvctl member list does", m.address, i+1)
		}
	}
	return checkQuorum(id, members)
}

// checkNumberFree returns an error if an empty group would take the number of one that the shardmasters still need. They would
// look for its shards at the new addresses, and every move would stop.
func checkNumberFree(id shard.GroupID, members []member, known []client.GroupState) error {
	i := slices.IndexFunc(known, func(g client.GroupState) bool { return g.ID == id })
	if i < 0 || known[i].Forfeited || known[i].Settled == 0 {
		return nil
	}
	isOld := func(m member) bool { return slices.Contains(known[i].Servers, m.address) || m.number("config") != 0 }
	if slices.ContainsFunc(members, isOld) {
		return nil
	}
	return fmt.Errorf("the number %d still belongs to the group at %s, and this one is empty: start it with another --group, or repeat this when diskvctl status no longer lists group %d",
		id, strings.Join(known[i].Servers, ","), id)
}

// checkArchives returns an error if the members of a new group would end the backups of the cluster.
func (a *app) checkArchives(ctx context.Context, members []member) error {
	masters := a.probe(ctx, a.masterAddrs)
	if readyCount(masters) > 0 && !slices.ContainsFunc(masters, func(m member) bool { return m.archives() }) {
		return nil
	}
	for _, m := range members {
		if !m.ready() {
			continue // status names it later, if it cannot write the archive
		}
		if err := a.checkArchive(ctx, &m); err != nil {
			return fmt.Errorf("nothing was changed, because the backups of the cluster need its archive at %s: %s (--force overrides)", m.address, replyText(err))
		}
	}
	return nil
}

func (a *app) checkArchive(ctx context.Context, m *member) (err error) {
	state, done := a.poll(ctx, "waiting", func() string {
		_, err = a.client.Ask(ctx, m.address, "DISKV.CHECKARCHIVE")
		if err != nil && !refusedForGood(err) {
			return replyText(err)
		}
		return ""
	})
	if !done {
		return errors.New(state)
	}
	return err
}

// checkQuorum returns an error if the group cannot serve.
func checkQuorum(id shard.GroupID, members []member) error {
	if readyCount(members) >= paxos.Quorum(len(members)) {
		return nil
	}
	var reasons []string
	for _, m := range members {
		switch {
		case m.err != nil:
			reasons = append(reasons, m.err.Error())
		case !m.ready():
			reasons = append(reasons, fmt.Sprintf("%s is not ready: %s", m.address, m.info["not_ready_because"]))
		}
	}
	return fmt.Errorf("group %d has no quorum, so shards cannot migrate: %d of %d members ready, %d needed: %s (--force overrides)",
		id, readyCount(members), len(members), paxos.Quorum(len(members)), strings.Join(reasons, "; "))
}

// quorumPatience covers an election, or a repair of small files.
const quorumPatience = 3 * time.Second

// awaitQuorum is checkQuorum, but waits a moment for a group whose members all answer.
func (a *app) awaitQuorum(ctx context.Context, g shard.Group) error {
	deadline := time.Now().Add(quorumPatience)
	for {
		members := a.probe(ctx, g.Servers)
		err := checkQuorum(g.ID, members)
		silent := slices.ContainsFunc(members, func(m member) bool { return m.err != nil })
		if err == nil || silent || time.Now().After(deadline) {
			return err
		}
		time.Sleep(pollInterval)
	}
}

// checkAffected returns an error if a group that gives or receives shards cannot serve.
func (a *app) checkAffected(ctx context.Context, before, after *shard.Config) error {
	affected := make(map[shard.GroupID]bool)
	for _, m := range movesBetween(before, after) {
		affected[m.From], affected[m.To] = true, true
	}
	for _, g := range slices.Concat(after.Groups, before.Groups) { // the newer addresses first
		if affected[g.ID] {
			delete(affected, g.ID)
			if err := a.awaitQuorum(ctx, g); err != nil {
				return err
			}
		}
	}
	return nil
}

// shareMargin is the divisor of a data limit for the excess that checkShare lets pass. Arriving shards never get a larger reserve.
const shareMargin = 4

// checkShare returns an error if a group without values-on-disk cannot hold the shards that it gets from groups with that
// setting. The move would stop halfway, or evict. It assumes that the shards of a group have about the same size.
func (a *app) checkShare(ctx context.Context, id shard.GroupID, before, after *shard.Config) error {
	target := a.groupFacts(ctx, after, id)
	if target == nil || target.Values.On || target.Memory.Room == 0 {
		return nil
	}
	var share int64
	for _, m := range movesBetween(before, after) {
		if m.To != id {
			continue
		}
		if source := a.groupFacts(ctx, before, m.From); source != nil && source.Values.On {
			share += source.Memory.Dataset * int64(m.Shards) / int64(before.Held(m.From))
		}
	}
	limit := target.Memory.Room
	if share <= limit+limit/shareMargin {
		return nil
	}
	next := "send " + health.TurnOnValues + " to one of its members"
	if !target.MayUseDisk() {
		next = "upgrade it, " + next
	}
	return fmt.Errorf("nothing was changed, because group %d would get about %s of data, and holds only %s without values-on-disk: %s, and join it again (--force overrides)",
		id, bytesize.Format(share), bytesize.Format(limit), next)
}

// groupFacts returns the facts of a group's leader, or nil if none answers.
func (a *app) groupFacts(ctx context.Context, c *shard.Config, id shard.GroupID) *health.Facts {
	g, ok := c.Group(id)
	if !ok {
		return nil
	}
	for _, m := range a.probe(ctx, g.Servers) {
		if m.ready() && m.role() == "leader" {
			return health.ReadInfo(m.info)
		}
	}
	return nil
}
