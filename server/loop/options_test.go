package loop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/groupopt"
	"diskv/paxos"
)

func TestTheGroupsOptionOverridesAFlag(t *testing.T) {
	flags := groupopt.Flags{Values: groupopt.Values{"", "1h0m0s", "4", "yes", "mymaster", "no"}}
	flags.Named = flags.Named.With(groupopt.Databases)
	g := newRig(t, setup{size: 3, config: func(_ paxos.ReplicaID, c *Config) {
		c.Flags = func(paxos.Service) groupopt.Flags { return flags }
	}})
	m := g.follower()
	require.Equal(t, "4", m.Options().Values[groupopt.Databases])
	require.True(t, m.Options().Stored.Has(groupopt.Databases), "the leader has learned the flags")

	edit := groupopt.Edit{Cause: groupopt.Operator, Option: groupopt.Databases, Value: "16", Flag: "4"}
	require.Equal(t, "+OK", g.await(g.leader().submit(edit.Append(nil))))
	g.run(time.Second)
	o := m.Options()
	require.Equal(t, "16", o.Values[groupopt.Databases])
	require.Equal(t, "4", o.Flags.Values[groupopt.Databases])
	g.leader().do("SET", "k", "v")
	require.Same(t, o, m.Options())
}
