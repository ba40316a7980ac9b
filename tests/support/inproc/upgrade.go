package inproc

import (
	"diskv/internal/release"
	"diskv/server"
)

// Supporting is the option of a member that plays the release of a feature level.
func Supporting(l release.Level) func(*server.Options) {
	return func(o *server.Options) { o.Replica.Level = l }
}

// Upgrade restarts one member after the other as the release of a feature level.
func (g *Group) Upgrade(l release.Level) {
	g.t.Helper()
	for i := range g.Nodes {
		g.Stop(i)
		g.Options[i].Replica.Level = l
		g.Run(i)
		g.AwaitReady()
	}
}
