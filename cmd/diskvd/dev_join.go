package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"diskv/client"
	"diskv/shard"
)

// joinGroups joins the groups to the cluster and waits until they serve all shards.
// Then it prints commands to try.
func (o *devOptions) joinGroups(ctx context.Context, members []devMember, stdout io.Writer) error {
	masters := members[o.groups*o.replicas].opts.Peers
	sm, err := client.OpenShardmaster(ctx, masters...)
	if err != nil {
		return fmt.Errorf("shardmasters: %w", err)
	}
	defer sm.Close()
	num := uint64(0)
	for g := range o.groups {
		id := shard.GroupID(g + 1)
		num, err = sm.Join(ctx, id, members[g*o.replicas].opts.Peers)
		if err != nil {
			return fmt.Errorf("group %d cannot join: %w", id, err)
		}
	}
	if err := awaitSettled(ctx, sm, num); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(stdout, "%d groups of %d replicas, and %d shardmasters, in %s. Try:\n\n"+
		"  redis-cli -c -p %d set greeting hello\n  redis-cli -c -p %d get greeting\n"+
		"  diskvctl --addr %s status\n  diskvctl --addr %s shard move 0-8191 2\n\nCtrl-C stops it.\n",
		o.groups, o.replicas, o.replicas, o.dir, o.port, o.port+o.replicas, masters[0], masters[0])
	return nil
}

// awaitSettled waits until every group has reported that it holds all shards that
// config num gives it.
func awaitSettled(ctx context.Context, sm *client.Shardmaster, num uint64) error {
	for {
		groups, err := sm.Groups(ctx)
		if err != nil {
			return fmt.Errorf("shardmasters: %w", err)
		}
		if !slices.ContainsFunc(groups, func(g client.GroupState) bool { return g.Settled < num }) {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}
