package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/input"
)

// setForward changes the option forward in the whole cluster of a member.
func (a *app) setForward(ctx context.Context, best member, value string) error {
	forwards, err := input.Bool(value)
	if err != nil {
		return fmt.Errorf("forward %.80q: give yes or no", value)
	}
	leaders, err := a.leadersToTell(ctx, best)
	if err != nil {
		return err
	}
	for _, leader := range leaders {
		if err := a.tellForward(ctx, leader, forwards); err != nil {
			return fmt.Errorf("group %d: %w; repeat the command", leader.number("group"), err)
		}
	}
	return a.Result(groupOption{groupopt.Forward.String(), value, true}, func() { a.Printf("the cluster has forward %s\n", value) })
}

// leadersToTell returns a member of each group that must get the option. From [release.ClusterForward] on, one tells the others.
func (a *app) leadersToTell(ctx context.Context, best member) (leaders []member, _ error) {
	if spreadsForward(best) {
		return []member{best}, nil
	}
	cluster, err := a.gather(ctx, []string{best.address})
	if err != nil {
		return nil, err
	}
	if cluster.Config == nil {
		return nil, errors.New("the shardmasters do not serve, and only they know all groups: see diskvctl status")
	}
	for _, g := range cluster.Groups[1:] {
		if i := slices.IndexFunc(g.probed, func(m member) bool { return m.role() == "leader" }); i >= 0 {
			leaders = append(leaders, g.probed[i])
		}
	}
	if i := slices.IndexFunc(leaders, spreadsForward); i >= 0 && !slices.ContainsFunc(leaders, hasOwnForward) {
		return leaders[i : i+1], nil
	}
	if len(leaders) < len(cluster.Groups[1:]) {
		return nil, errors.New("nothing was changed, because a group has no leader: see diskvctl status")
	}
	if hasOwnForward(best) { // it may have yet to join
		leaders = append(leaders, best)
	}
	if len(leaders) == 0 {
		return nil, errors.New("no group has joined yet: the first one gives the cluster its --forward")
	}
	return leaders, nil
}

func spreadsForward(m member) bool { return m.info["service"] == "sharded" && !hasOwnForward(m) }

func hasOwnForward(m member) bool {
	return m.info["service"] == "sharded" && release.Lacks(m.info["feature_level"], release.ClusterForward)
}

// tellForward changes the option at one group, together with a keyspace-scope that does not follow it yet.
func (a *app) tellForward(ctx context.Context, leader member, forwards bool) error {
	ctx, cancel := a.limited(ctx)
	defer cancel()
	value, scope := "no", "group"
	if forwards {
		value, scope = "yes", "cluster"
	}
	_, err := a.client.Ask(ctx, leader.address, "DISKV.OPTION", groupopt.Forward.String(), value)
	if err == nil && hasOwnForward(leader) {
		_, err = a.client.Ask(ctx, leader.address, "CONFIG", "SET", "keyspace-scope", scope)
	}
	return err
}

// scopeConflict returns the reason why the cluster of a member stays below [release.ClusterForward], with the next step, or nil.
func (a *app) scopeConflict(ctx context.Context, best member) error {
	if best.info["service"] == "plain" || best.info["feature_level"] != (release.ClusterForward-1).String() {
		return nil
	}
	cluster, err := a.gather(ctx, []string{best.address})
	if err != nil {
		return nil //nolint:nilerr // the shardmasters check it themselves
	}
	if conflict := cluster.observed().ScopeConflict(); conflict != nil {
		return errors.New(conflict.String())
	}
	return nil
}
