//go:build e2e

package upgrade

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/process"
)

// An operator tries a rolling upgrade from an older release. The clients of the other members see no error.
func TestAMemberExitsBesideAnOlderRelease(t *testing.T) {
	eachOlderRelease(t, func(t *testing.T, b builds) {
		t.Helper()
		g := startGroup(t, b, process.Options{})
		g.use(g.Members[0])
		for _, m := range g.followersFirst()[1:] { // a follower, and the leader
			g.stopMember(m)
			m.Binary = b.present.Server()
			require.NoError(t, m.Start())
			status, err := m.Wait(process.Patiently(t))
			require.NoError(t, err)
			require.NotZero(t, status)
			require.Contains(t, m.Tail(), "runs diskv "+b.level)
			require.Contains(t, m.Tail(), "stop all members and start them with this release")
			g.startMember(m, b.old)
		}
		require.NoError(t, g.AwaitField(t.Context(), "feature_level", b.level))
		require.NoError(t, g.AwaitField(t.Context(), "epoch", "0"), "no member has given up its directory")
		g.awaitArchive()
		g.stop()
		g.verify(b.present)
	})
}

func TestAnOlderGroupUpgradesWithOneStop(t *testing.T) {
	eachOlderRelease(t, func(t *testing.T, b builds) {
		t.Helper()
		g := startGroup(t, b, process.Options{})
		g.use(g.Members[0])
		g.stop()
		for _, m := range g.Members {
			m.Binary = b.present.Server()
		}
		g.start()
		require.NoError(t, g.AwaitField(t.Context(), "feature_level", release.Floor.String()))
		g.use(g.Members[1])
		g.raiseLevel(b)
	})
}

// An operator has skipped upgrade finish after the last upgrade. The member of this release waits, and the others go on serving.
func TestAGroupBelowTheFloorGoesOnAfterUpgradeFinish(t *testing.T) {
	t.Parallel()
	older, previous := build(t, beforePrevious), build(t, release.Floor.String())
	g := startGroup(t, older, process.Options{})
	for _, m := range g.followersFirst() {
		g.replace(m, previous.old)
	}
	m := g.followersFirst()[0]
	g.stopMember(m)
	m.Binary = previous.present.Server()
	require.NoError(t, m.Start())
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		_, err := m.Get("/readyz")
		assert.ErrorContains(t, err, "run diskvctl upgrade finish")
	}, process.Patience, 20*time.Millisecond)
	other := g.Members[(m.Index+1)%len(g.Members)]
	g.clients[other.Index].awaitRounds()
	require.ErrorContains(t, g.try(previous.present, other, "get once"), "run diskvctl upgrade finish")

	g.control(previous.present, "upgrade finish")
	require.NoError(t, g.Ready(t.Context()))
	require.NoError(t, g.AwaitField(t.Context(), "feature_level", previous.level))
	g.clients[m.Index].start()
	g.use(m)
	for _, m := range g.followersFirst() {
		g.replace(m, previous.present)
	}
	g.raiseLevel(previous)
}

func TestToolsRefuseAnOlderRelease(t *testing.T) {
	eachOlderRelease(t, func(t *testing.T, b builds) {
		t.Helper()
		g := startGroup(t, b, process.Options{})
		for _, line := range []string{"set refused 1", "backup --to " + t.TempDir(), "member list"} {
			require.Regexp(t, "runs release "+b.level+".*stop all members", g.try(b.present, g.Members[0], line))
		}
		require.Equal(t, "0", send(t, g.Members[0], "EXISTS", "refused"))
	})
}

func TestTheProxyRefusesAnOlderRelease(t *testing.T) {
	eachOlderRelease(t, func(t *testing.T, b builds) {
		t.Helper()
		g := process.StartGroup(t, process.Options{Binary: b.old.Server()})
		sidecar, err := g.StartSidecarOf(process.Patiently(t), b.present.Server())
		require.NoError(t, err)
		t.Cleanup(sidecar.Kill)
		c, err := process.Dial(sidecar.Addr)
		require.NoError(t, err)
		defer c.Close()
		require.NoError(t, c.Send("SET", "refused", "1"))
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			assert.Contains(t, sidecar.Output(), "use the proxy of its release")
		}, process.Patience, 20*time.Millisecond)
		require.Equal(t, "0", send(t, g.Members[0], "EXISTS", "refused"))
	})
}

// try runs diskvctl against one member.
func (g *group) try(p process.Programs, m *process.Member, line string) error {
	_, err := p.Run(g.t.Context(), "diskvctl --password-file "+filepath.Join(g.dir, "password")+" --addr "+m.Public, strings.Fields(line)...)
	return err
}
