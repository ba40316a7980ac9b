//go:build packages

package kubernetes

import (
	"strings"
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

	g.step("two volumes die")
	g.loseMajority(w, "diskv-1", "diskv-2")
	g.run(g.edited(g.block("A majority is lost", 1), "--force", "--force --accept-unread"))
	g.await(status, "diskvctl kubernetes recover")

	g.step("the recovery")
	require.Contains(t, g.run(g.edited(recovery, " --yes", "")), "the survivor diskv-0")
	g.run(recovery)
	w.check()
	g.awaitHealthy(3)
	require.NotEmpty(t, g.run(faults+"ls $(volume diskv-0)/quarantine"))

	g.step("all logs become suspect, and the restarted members put them into quarantine")
	g.run(faults + "unlist() { rm $1/wal/MANIFEST; }; crash unlist diskv-0 diskv-1 diskv-2")
	for _, pod := range []string{"diskv-0", "diskv-1", "diskv-2"} {
		g.await("kubectl logs "+pod, "this member has lost its disk")
	}
	g.run("kubectl wait --for condition=Ready=false --timeout 5m pod/diskv-{0,1,2}")
	g.refuses(recovery, "add --accept-suspect")
	g.run(g.edited(recovery, " --yes", " --yes --accept-suspect"))
	w.check()
	g.awaitHealthy(3)
}

// loseMajority destroys the volumes of some pods. diskv-0 leads at that moment, so it has every write.
func (g *group) loseMajority(w *writer, pods ...string) {
	g.t.Helper()
	g.await("kubectl exec diskv-0 -- diskvctl leader move 0", "")
	w.awaitWrite()
	g.destroyVolumes(pods...)
	g.await(status, "#a-majority-is-lost")
	g.run("kubectl wait --for condition=Ready=false --timeout 5m pod " + strings.Join(pods, " "))
}
