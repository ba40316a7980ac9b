//go:build packages

package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRestartsAndLostMajority(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "majority")
	w := g.install("")
	g.step("restarted members do not wait for DNS caches")
	checkRestarts(g, w)

	recovery := g.block("A majority is lost", 2)
	g.refusesChange(recovery, "needs no recovery")

	g.step("two volumes die; the survivor has led, so it has every write")
	g.await("kubectl exec diskv-0 -- diskvctl leader move 0", "")
	w.awaitWrite()
	g.destroyVolumes("diskv-1", "diskv-2")
	g.await(status, "#a-majority-is-lost")
	g.run("kubectl wait --for condition=Ready=false --timeout 5m pod/diskv-1 pod/diskv-2")
	g.follow("A majority is lost", 1)
	g.await(status, "diskvctl kubernetes recover")

	g.step("the recovery")
	require.Contains(t, g.run(g.edited(recovery, " --yes", "")), "the survivor diskv-0")
	g.run(recovery)
	w.check()
	g.awaitHealthy(3)
	require.NotEmpty(t, g.run(faults+"ls $(volume diskv-0)/quarantine"))
}
