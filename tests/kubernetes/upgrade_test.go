//go:build packages

package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

// installEarlier installs the chart and the image of an earlier release: "previous", or "older", whose group waits for init.
func (g *group) installEarlier(name string) {
	g.t.Helper()
	secret, _ := g.installation()
	g.run(secret + "\nhelm install diskv " + name + "/helm --set image.repository=$REGISTRY/diskv")
}

// requireVersion checks the beginning of each member's version.
func (g *group) requireVersion(version string) {
	g.t.Helper()
	for _, pod := range []string{"diskv-0", "diskv-1", "diskv-2"} {
		require.Contains(g.t, g.run("kubectl exec "+pod+" -- diskvd version"), " "+version)
	}
}

func TestUpgradeFromPreviousRelease(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "upgrade")
	// Members wait for DNS, so this rollout needs the chart's real pace.
	g.run(`sed -i "s/^settleSeconds:.*/$(grep ^settleSeconds: "$REPOSITORY/packaging/helm/values.yaml")/" packaging/helm/values.yaml`)
	g.installEarlier("previous")
	g.awaitHealthy(3)
	g.requireVersion(release.Floor.String())
	w := g.startWriter()
	w.check()

	g.step("the upgrade is no error for a client that reconnects and retries")
	g.follow("Upgrade", 1)
	w.checkUninterrupted()
	g.requireVersion(release.Version)
}

// withOneStop is the heading of the manual's upgrade from an older release.
const withOneStop = "From a release before 0.7"

func TestUpgradeFromAnOlderRelease(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "older")
	g.installEarlier("older")
	g.await(initialize, "")
	g.awaitHealthy(3)
	g.requireVersion("0.4.")
	w := g.startWriter()
	w.check()

	g.step("the check refuses a rolling upgrade")
	g.refusesChange(g.block("Upgrade", 1), "docs/kubernetes.md#from-a-release-before-07")

	g.step("all members start together")
	g.follow(withOneStop, 1)
	g.awaitHealthy(3)
	w.check()
	g.requireVersion(release.Version)

	g.step("it has written the record")
	g.await(formingLog, "nothing forms")
	require.Contains(t, g.record(), `"state":"formed"`)
}

// Volumes that are empty during the upgrade may belong to a group whose disks are not mounted.
func TestUpgradeNeverForms(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "unformed")
	g.installEarlier("older")
	g.requireUnformed()
	g.requireNoForming(g.edited(g.block(withOneStop, 1), " --wait", ""))
	record := g.record()
	require.Contains(t, record, `"state":"formed"`)

	g.step("a rollback to the chart that knows no record keeps it")
	g.run("helm rollback diskv 1 --no-hooks")
	require.Equal(t, record, g.record())
}
