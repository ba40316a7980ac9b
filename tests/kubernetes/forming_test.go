//go:build packages

package kubernetes

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	formingLog = "kubectl logs -l diskv/form=diskv --tail -1 --ignore-errors"
	// initialize is how a person forms the group.
	initialize = "kubectl exec diskv-0 -- diskvctl --timeout 5m init diskv-0.diskv-members.$NAMESPACE.svc.cluster.local:7379"
	// render treats the chart as Argo CD does: there is no release, and the templates see no cluster.
	render = "helm template diskv packaging/helm --namespace $NAMESPACE --no-hooks --set members=1 "
)

// record returns the identity and the content of the record.
func (g *group) record() string {
	g.t.Helper()
	return g.field("configmap/diskv-formed", ".metadata.uid} {.data")
}

// requireUnformed waits until the members see each other, and find that they are all empty. Only the order to form is missing then.
func (g *group) requireUnformed() {
	g.t.Helper()
	g.await(status, "has not formed, and all its members are empty")
}

// requireNoForming runs a change that starts the job again, which must form nothing.
func (g *group) requireNoForming(change string) {
	g.t.Helper()
	g.run("kubectl delete job -l diskv/form=diskv --cascade=foreground\n" + change)
	g.await(formingLog, "nothing forms")
	g.requireUnformed()
}

func TestFormsOnlyOnce(t *testing.T) {
	t.Parallel()
	for _, pods := range [][]string{{"diskv-0"}, {"diskv-0", "diskv-1", "diskv-2"}} {
		t.Run(fmt.Sprint("members=", len(pods)), func(t *testing.T) {
			t.Parallel()
			formOnlyOnce(newGroup(t, fmt.Sprint("once-", len(pods))), pods)
		})
	}
}

func formOnlyOnce(g *group, pods []string) {
	size := fmt.Sprint("--set members=", len(pods))
	w := g.install(size)
	g.await(formingLog, "the group has formed")
	record := g.record()
	g.refuses(initialize, "the group has formed already")

	g.step("empty volumes form no group: not at a start, an upgrade or a rollback")
	g.unmountVolumes(pods...)
	g.requireUnformed()
	g.requireNoForming("helm upgrade diskv packaging/helm --reset-then-reuse-values")
	g.requireNoForming("helm rollback diskv 1")

	g.step("nor at a new installation, even with new claims")
	g.remountVolumes(pods...)
	w.check()
	g.uninstall()
	g.run(faults + `for claim in $(kubectl get pvc -o name); do volume ${claim#*/data-} >${claim#*/data-}; done
		kubectl delete pvc --all`)
	_, chart := g.installation()
	g.requireNoForming(g.edited(chart, "--wait", size))
	require.Equal(g.t, record, g.record())

	g.step("with its data, the group continues")
	for _, pod := range pods {
		g.run(faults + fmt.Sprintf("mv $(cat %s) $(volume %[1]s).hidden", pod))
	}
	g.remountVolumes(pods...)
	g.findService(w)
	w.check()

	if len(pods) == 1 {
		g.step("it grows from one member")
		g.follow("Resize", 2)
		g.awaitHealthy(3)
		w.checkUninterrupted()
	}
}

func TestAStuckFirstInstallationShrinks(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "too-many")
	secret, chart := g.installation()
	g.run(secret + "\n" + g.edited(chart, "--wait", "--set members=5"))
	g.await("kubectl get pods"+members+"--field-selector status.phase=Running -o name | wc -l", "3")
	g.run("kubectl wait --for jsonpath={.status.containerStatuses[0].started}=true --timeout 5m pods" + members + "--field-selector status.phase=Running")
	g.await(formingLog, "waiting")

	g.step("the job names each further command")
	g.run("helm upgrade diskv packaging/helm --reset-then-reuse-values --set members=3")
	g.await(formingLog, "first run kubectl delete pod")
	g.run(formingLog + " | grep -o 'kubectl delete pod.*' | tail -n 1 | bash")
	g.await(formingLog, "diskvctl init")
	g.run(formingLog + " | grep -o 'kubectl exec.*' | tail -n 1 | bash")
	g.awaitHealthy(3)
}

func TestFormsFromRenderedTemplates(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "rendered")
	secret, _ := g.installation()
	const (
		apply = " | kubectl apply --prune --all -f - "
		// Pruning meets the record, and the volumes.
		prunable = "--prune-allowlist core/v1/ConfigMap --prune-allowlist core/v1/PersistentVolumeClaim --prune-allowlist batch/v1/Job"
		sync     = render + apply + prunable
	)

	g.step("nothing forms while the record cannot be read")
	g.run(secret + "\n" + render + `| awk -v RS='---\n' -v ORS='---\n' '!/\nkind: RoleBinding/' | kubectl apply -f -`)
	g.await(formingLog, "cannot be read")
	g.requireUnformed()

	g.step("the record precedes the first write")
	g.run("kubectl wait --for jsonpath={.status.podIP} --timeout 5m pod/diskv-0")
	first := endpoint{host: g.field("pod/diskv-0", ".status.podIP"), password: g.password()}
	g.run(sync)
	eventually(t, 20*time.Millisecond, func() error {
		_, err := first.do("SET", "greeting", "hello")
		return err
	})
	record := g.record()
	require.Contains(t, record, `"state":"formed"`)
	w := g.startWriter()

	g.step("pruning keeps it, so empty volumes form no group")
	g.unmountVolumes("diskv-0")
	g.requireNoForming(sync)
	require.Equal(t, record, g.record())
	g.remountVolumes("diskv-0")
	w.check()
}
