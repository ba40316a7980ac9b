package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/datadir/archive"
	"diskv/internal/sys/envelope"
	"diskv/shard"
)

// parseAddresses parses --addresses. It returns nil for the original addresses, which the
// operator must ask for: a copy with them sends its clients to an original that still runs.
func parseAddresses(values []string) (map[shard.GroupID][]string, error) {
	if slices.Equal(values, []string{"same"}) {
		return nil, nil
	}
	servers := make(map[shard.GroupID][]string)
	for _, value := range values {
		number, list, ok := strings.Cut(value, "=")
		id, err := strconv.ParseUint(number, 10, 63)
		if !ok || err != nil || id == 0 || servers[shard.GroupID(id)] != nil {
			return nil, cli.Usage("--addresses %q: must be same, or GROUP=ADDRESS,... once for each group except the shardmasters", value)
		}
		servers[shard.GroupID(id)] = cli.List(list)
	}
	return servers, nil
}

// findInCluster is find for a sharded cluster. The slot of the target is the
// number of a mark.
func (r *restoreFlags) findInCluster(ctx context.Context, to archive.Target, keys envelope.PrivateKeys) (*restoreSource, error) {
	servers, err := parseAddresses(r.addresses)
	if err != nil {
		return nil, err
	}
	cluster, err := archive.FindCluster(ctx, r.from)
	if err != nil {
		return nil, err
	}
	cluster.SetPrivateKeys(keys)
	cluster.SetScratch(r.dir)
	m, notes, err := cluster.Choose(ctx, archive.MarkNumber(to.Slot), to.Time)
	if err != nil {
		return nil, err
	}
	if servers == nil {
		servers = m.Addresses()
	}
	relocation, err := m.Relocation(servers, r.label)
	if err != nil {
		return nil, cli.Usage("--addresses: %w", err)
	}
	group := shard.GroupID(r.group)
	source := &restoreSource{mark: m.Number(), lineage: fmt.Sprintf("%016x", relocation.Lineage), notes: notes}
	if !slices.Equal(servers[group], m.Addresses()[group]) {
		source.members = len(servers[group])
	}
	source.replay = func(progress archive.Progress) (*archive.State, error) {
		return cluster.Replay(ctx, m, group, relocation, progress)
	}
	source.history, source.moment, err = cluster.HistoryOf(m, group)
	return source, err
}
