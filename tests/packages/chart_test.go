//go:build packages

package packages

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// chartSteps returns the blocks of commands in a section of the chart's page. Helm cannot wait for pods without a kubelet.
func chartSteps(t *testing.T, heading string, n int) []string {
	t.Helper()
	steps := blocksOf(t, "kubernetes.md", heading, n)
	for i := range steps {
		steps[i] = strings.ReplaceAll(steps[i], " --wait", "")
	}
	return steps
}

func TestChartRunsAGroup(t *testing.T) {
	k, page := startKubernetes(t), chartSteps(t, "Install", 2)
	require.NotContains(t, k.run("exec 2>&1\n"+page[0]), "PodSecurity")
	k.run(witnessPod)
	require.JSONEq(t, `{"app.kubernetes.io/instance":"diskv","app.kubernetes.io/name":"diskv"}`, k.run(`{
		kubectl get service diskv diskv-members -o jsonpath='{range .items[*]}{.spec.selector}{"\n"}{end}'
		kubectl get statefulset,pdb -o jsonpath='{range .items[*]}{.spec.selector.matchLabels}{"\n"}{end}'
	} | sort -u`))

	k.run(`echo '{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data-again-diskv-3"},
		"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}' | kubectl create -f -`)
	require.Contains(t, k.run("helm install again packaging/helm --dry-run=server"), "may have more than 3 members")

	t.Log("names resolve late, and pods are alive but not ready before the job has formed them")
	k.startPod("diskv", 0)
	k.await("podman logs diskv-0 2>&1", "peer is unreachable")
	k.startPod("diskv", 1)
	k.startPod("diskv", 2)
	k.await("set +e\n"+k.probes["diskv-0"]+"true", "ok\nok\nnot ready")
	require.Contains(t, k.form("diskv"), "the group has formed: 3 members")
	k.run("kubectl delete pod diskv-0 --force")
	k.awaitReady("diskv")
	k.await(page[1], "can lose 1 more")
	k.refuses("kubectl exec diskv-0 -- diskvctl backup verify /backups", "diskvctl kubernetes run")
	require.ErrorContains(t, k.change("diskv", "helm upgrade diskv packaging/helm --reuse-values --set flags={--max-clients=0}"), "must be above 0")

	t.Log("rolling upgrade to new addresses; one member also loses its volume")
	status, upgrade, _ := strings.Cut(strings.TrimSpace(chartSteps(t, "Upgrade", 2)[0]), "&&")
	k.await(status, "")
	require.NoError(t, k.change("diskv", upgrade+" --set backupClaim=backups"))
	for i := 2; i >= 0; i-- {
		k.deletePods(fmt.Sprint("diskv-", i))
		k.await(fmt.Sprintf("kubectl exec diskv-%d -- diskvctl set without-%d written", (i+1)%3, i), "OK")
		if i == 1 {
			k.run("rm -r volumes/data-diskv-1")
		}
		k.startPod("diskv", i)
		k.await(k.probes[fmt.Sprint("diskv-", i)], "ready")
	}
	k.refuses(strings.ReplaceAll(k.probes["diskv-1"], "settle=1s", "settle=1h"), "503")
	require.Equal(t, "localhost/diskv:next", k.run("podman ps --format {{.Image}} | sort -u"))
	const readAll = "for key in greeting without-{0,1,2}; do kubectl exec diskv-0 -- diskvctl get $key; done"
	k.await(readAll, "hello")
	k.await("kubectl exec diskv-0 -- diskvctl backup --to /backups", "")

	checkResizing(k)

	t.Log("without volumes, no empty group forms")
	k.deletePods("diskv-{0,1,2}")
	k.run("rm -r volumes/data-*")
	k.startPods("diskv")
	require.Contains(t, k.form("diskv"), "nothing forms")
	k.await("kubectl exec diskv-0 -- diskvctl status || true", notFormed)
	k.deletePods("diskv-{0,1,2}")

	t.Log("shardmasters with TLS, from the chart of release 0.1")
	checkPreviousChart(k)
}

// checkResizing takes the release diskv from three members to five and back, twice.
func checkResizing(k *kubernetes) {
	t := k.t
	t.Helper()
	page := chartSteps(t, "Resize", 2)
	grow, shrink := page[0], page[1]
	const (
		list     = "kubectl exec diskv-0 -- diskvctl member list"
		budget   = "kubectl get pdb diskv -o jsonpath={.spec.minAvailable}"
		template = "kubectl get statefulset diskv -o jsonpath={.spec.template}"
		waits    = "the group has no place for this member"
	)
	before := k.run(template)

	t.Log("growth to five")
	require.NoError(t, k.change("diskv", grow))
	k.startPod("diskv", 4)
	k.startPod("diskv", 3)
	k.awaitReady("diskv")
	require.Equal(t, "4", k.run(budget))
	require.Equal(t, before, k.run(template), "no member restarts")

	t.Log("no member is removed while one that stays is down")
	k.deletePods("diskv-1")
	k.await(list, "does not answer")
	require.ErrorContains(t, k.change("diskv", shrink), "member 1 at diskv-1.diskv-members.default.svc.cluster.local:7379 is not up to date")
	require.Equal(t, 5, k.replicas("diskv"))
	k.startPod("diskv", 1)
	k.await(list, "5 voters, and survives 2 failures")

	t.Log("back to three; a removed member stays out, even after a restart")
	require.NoError(t, k.change("diskv", shrink))
	require.Equal(t, "2", k.run(budget))
	k.await("podman logs diskv-4 2>&1", waits)
	k.deletePods("diskv-{3,4}")
	k.startPod("diskv", 3)
	k.await("podman logs diskv-3 2>&1", waits)
	k.await(list, "3 voters, and survives 1 failure")

	t.Log("a rollback grows the group on the old volumes, and another one shrinks it")
	require.NoError(t, k.change("diskv", "helm rollback diskv $(helm history diskv | awk '/superseded/ {last = $1} END {print last}')"))
	k.startPod("diskv", 4)
	k.await(list, "5 voters, and survives 2 failures")
	require.NoError(t, k.change("diskv", "helm rollback diskv"))
	k.deletePods("diskv-{3,4}")
	k.await(list, "3 voters, and survives 1 failure")
	k.await("kubectl exec diskv-0 -- diskvctl get greeting", "hello")
}

// checkPreviousChart forms five shardmasters with TLS by the chart of release 0.1. The present
// chart takes two of these founders away, and a third one loses its volume.
func checkPreviousChart(k *kubernetes) {
	t := k.t
	t.Helper()
	const set = "masters-diskv"
	k.run(`"$dist/usr/bin/diskvctl" cert tls '*.masters-diskv-members.default.svc.cluster.local'
		kubectl create secret generic tls --from-file=tls/ca.crt --from-file=tls.crt=tls/member.crt --from-file=tls.key=tls/member.key
		mkdir previous; git -C "$repository" archive $(awk '/^RELEASES/ {print $3}' "$repository/Makefile"):packaging/helm | tar -xC previous
		values=members=5,image.tag=next,shardmaster=true,secret=diskv,tlsSecret=tls,flags={--log=json}
		helm install masters previous --set $values >/dev/null`)
	k.startPods(set)
	k.run("kubectl exec masters-diskv-0 -- diskvctl --timeout 1m init masters-diskv-0.masters-diskv-members.default.svc.cluster.local:7379")
	const list = "kubectl exec masters-diskv-0 -- diskvctl member list"
	k.await(list, "5 voters, and survives 2 failures")

	require.NoError(t, k.change(set, "helm upgrade masters packaging/helm --reset-then-reuse-values --set members=3"))
	require.Contains(t, k.form(set), "is from an earlier installation")
	require.Equal(t, "2", k.run("kubectl get pdb "+set+" -o jsonpath={.spec.minAvailable}{.spec.maxUnavailable}"))
	k.deletePods(set + "-{2,3,4}")
	k.run("rm -r volumes/data-" + set + "-2")
	k.startPod(set, 2)
	k.awaitReady(set)
	k.await(list, "3 voters, and survives 1 failure")
	k.await("kubectl exec masters-diskv-0 -- diskvctl status", "no group has joined yet")
}

// witnessPod creates the object of a first member, without which the job forms no group. The rig has no controller for that.
const witnessPod = `kubectl create -f - <<END
apiVersion: v1
kind: Pod
metadata:
  name: diskv-0
  labels: {app.kubernetes.io/instance: diskv, app.kubernetes.io/name: diskv, statefulset.kubernetes.io/pod-name: diskv-0}
spec:
  serviceAccountName: diskv-form
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers: [{name: diskv, image: diskv, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]
END`
