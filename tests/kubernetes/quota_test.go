//go:build packages

package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// With a quota on limits.cpu, the API server refuses each pod that names no such limit.
func TestQuotaOnCPULimits(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "cpu-quota")
	g.run("kubectl create quota strict --hard limits.cpu=16")
	g.await("kubectl get quota strict -o jsonpath={.status.used}", "limits.cpu")
	w := g.install("--set members=1,resources.limits.cpu=1")

	g.step("the jobs of an upgrade and of a tool run too")
	g.run(upgrade + "--set env.DISKV_MAX_CLIENTS=432")
	require.Contains(t, g.run("diskvctl kubernetes run -- diskvctl version"), "diskvctl")
	w.check()
}

func TestAJobThatAQuotaHasHeldBackFormsNoSecondGroup(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "pod-quota")
	secret, _ := g.installation()
	g.run(secret + "\n" + render + `| awk -v RS='---\n' -v ORS='---\n' '!/\nkind: Job/' | kubectl apply -f -`)
	g.requireUnformed()
	g.run("kubectl create quota one --hard pods=1")
	g.await("kubectl get quota one -o jsonpath={.status.used.pods}", "1")
	g.run(render + "| kubectl apply -f -")
	g.await("kubectl get events --field-selector reason=FailedCreate", "exceeded quota")

	g.step("a person forms the group, which then restarts without its volume")
	g.run(initialize)
	w := g.startWriter()
	w.awaitWrite()
	g.unmountVolumes("diskv-0")
	g.requireUnformed()

	g.step("the late job forms nothing")
	g.run("kubectl delete quota one")
	g.await(formingLog, "they may have lost a group")
	g.requireUnformed()
	g.remountVolumes("diskv-0")
	w.check()
}
