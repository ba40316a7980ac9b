//go:build packages

package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

// installPrevious installs the chart and the image of release 0.4, whose group waits for init.
func (g *group) installPrevious() {
	g.t.Helper()
	secret, _ := g.installation()
	g.run(secret + "\nhelm install diskv previous/helm --set image.repository=$REGISTRY/diskv")
}

func TestUpgradeFromPreviousRelease(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "upgrade")
	// Old members wait for DNS, so this rollout needs the chart's real pace.
	g.run(`sed -i "s/^settleSeconds:.*/$(grep ^settleSeconds: "$REPOSITORY/packaging/helm/values.yaml")/" packaging/helm/values.yaml`)
	g.installPrevious()
	g.await(initialize, "")
	g.awaitHealthy(3)
	require.Contains(t, g.run("kubectl exec diskv-0 -- diskvd version"), " 0.4.")
	w := g.startWriter()
	w.check()

	g.step("the upgrade is no error for a client that reconnects and retries")
	g.follow("Upgrade", 1)
	w.checkUninterrupted()
	for _, pod := range []string{"diskv-0", "diskv-1", "diskv-2"} {
		require.Contains(t, g.run("kubectl exec "+pod+" -- diskvd version"), release.Version)
	}

	g.step("it has written the record")
	g.await(formingLog, "nothing forms")
	require.Contains(t, g.record(), `"state":"formed"`)
}

// Volumes that are empty during the upgrade may belong to a group whose disks are not mounted.
func TestUpgradeNeverForms(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "unformed")
	g.installPrevious()
	g.requireUnformed()
	g.requireNoForming(g.edited(upgrade, "--wait", "--set-string image.tag=$VERSION"))
	record := g.record()
	require.Contains(t, record, `"state":"formed"`)

	g.step("a rollback to the chart that knows no record keeps it")
	g.run("helm rollback diskv 1 --no-hooks")
	require.Equal(t, record, g.record())
}
