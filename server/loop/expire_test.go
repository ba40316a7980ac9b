package loop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestKeysExpireInAnIdleGroup(t *testing.T) {
	g := newRig(t, setup{size: 3})
	m := g.leader()
	require.Equal(t, "+OK", m.do("SET", "k", "v", "PX", "333"))
	slot := m.r.Applied()
	g.run(330 * time.Millisecond)
	require.Equal(t, 1, m.store().Keys())
	g.run(2 * expiryInterval)
	require.Zero(t, m.store().Keys())
	g.run(time.Second)
	require.Zero(t, g.follower().store().Keys())
	require.LessOrEqual(t, m.r.Applied(), slot+2, "waiting takes no slots")
}

func TestFactsStopTheExpiry(t *testing.T) {
	for _, facts := range []Facts{{ClientsPaused: true}, {LazyExpiry: true}} {
		g := newRig(t, setup{})
		m := g.leader()
		m.facts = facts
		m.do("SET", "k", "v", "PX", "100")
		g.run(time.Second)
		require.Equal(t, 1, m.store().Keys(), "%+v", facts)
		m.facts = Facts{}
		g.run(time.Second)
		require.Zero(t, m.store().Keys(), "%+v", facts)
	}
}
