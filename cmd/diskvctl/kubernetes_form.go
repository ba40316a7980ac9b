package main

import (
	"context"
	"fmt"
	"strings"

	"diskv/cmd/diskvctl/internal/kube"
	"diskv/cmd/internal/cli"
	"diskv/datadir/archive"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/blob"
	"diskv/paxos"
)

// foundingGroup implements [kube.Group] for the members at --addr.
type foundingGroup struct {
	*app
	seen []member // by the last look
}

func (g *foundingGroup) Look(ctx context.Context) (s kube.Sighting) {
	err := g.withClient(ctx, func(ctx context.Context) error {
		g.seen = g.probe(ctx, g.addrs())
		return nil
	})
	if err != nil {
		return kube.Sighting{Obstacle: err.Error()}
	}
	for i, m := range g.seen {
		why := m.info["not_ready_because"]
		switch {
		case m.role() == "unreachable":
			s.Obstacle = m.address + ": " + m.failure()
		case m.role() != "forming":
			s.Exists = true
		case len(m.peers()) != len(g.seen):
			s.Obstacle = m.address + " has started with " + cli.Count(len(m.peers()), "member")
			s.Resized = append(s.Resized, i)
		case !strings.Contains(why, "form it once"): // only then does the member take an order at once
			s.Obstacle = m.address + ": " + why
		}
	}
	return s
}

func (g *foundingGroup) History(ctx context.Context) (string, error) {
	first := &g.seen[0]
	location := groupopt.Unquote(first.info["option_archive"])
	if location == "" {
		return "", nil
	}
	store, err := blob.Open(location)
	if err != nil {
		return "", err
	}
	return archive.LocationOf(ctx, store, paxos.GroupID(first.number("group"))) // the groups of a cluster share their archive
}

func (g *foundingGroup) Form(ctx context.Context) (description string, err error) {
	first := g.addrs()[0]
	g.retryConnect = true
	err = g.withClient(ctx, func(ctx context.Context) error {
		m, err := g.orderForming(ctx, first)
		description = fmt.Sprintf("%s, cluster %s", cli.Count(len(m.peers()), "member"), m.info["cluster_id"])
		return err
	})
	return description, err
}
