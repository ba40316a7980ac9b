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

func TestAnInstallationWhoseJobNeverRanLeavesARecord(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "unseen")
	secret, chart := g.installation()
	chart = g.edited(chart, "--wait", "--set members=1")
	g.run(secret + "\nkubectl create quota small --hard pods=0")
	g.await("kubectl get quota small -o jsonpath={.status.used.pods}", "0")
	g.run(chart + "\nkubectl delete job -l diskv/form=diskv --cascade=foreground\nkubectl delete quota small")
	g.requireUnformed()
	g.run(initialize)
	g.run("kubectl exec diskv-0 -- diskvctl set greeting hello")

	g.step("a new installation without the claims forms nothing, and names the command")
	g.uninstall()
	g.run("kubectl delete pvc --all\n" + chart)
	g.await(formingLog, "diskvctl init")
	g.requireUnformed()

	g.step("without the record too, it starts afresh")
	g.uninstall()
	g.run("kubectl delete pvc --all\nkubectl delete configmap diskv-formed\n" + chart)
	g.await(formingLog, "the group has formed")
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
