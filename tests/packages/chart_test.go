//go:build packages

package packages

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChartContents(t *testing.T) {
	s := newShell(t)
	s.run("helm lint --strict packaging/helm")
	const render = "helm template shop packaging/helm --namespace prod "
	text := s.run(render + "--set members=5,storage.className=fast")
	for _, want := range []string{
		image, "replicas: 5", `,shop-diskv-4.shop-diskv-members.prod.svc.cluster.local:7379"`, `storageClassName: "fast"`,
		"podManagementPolicy: Parallel", "publishNotReadyAddresses: true", "maxUnavailable: 1", "podAntiAffinity",
	} {
		require.Contains(t, text, want)
	}
	require.NotRegexp(t, `(?i)bootstrap|\binit|helm.sh/hook|kind: Secret`, text, "the chart forms no group and invents no secret")
	require.NotContains(t, s.run(render+"--set spreadBy="), "podAntiAffinity")
	s.refuses(render+"--set members=1", "members")
	s.refuses(render+"--set replicas=5", "replicas")
	s.refuses(render+"--set flags={--peers=}", "conflicts")
}

func TestChartRunsAGroup(t *testing.T) {
	k, page := startKubernetes(t), blocks(t, "Kubernetes", 5)
	require.NotContains(t, k.run("exec 2>&1\n"+page[0]), "PodSecurity")
	require.JSONEq(t, `{"app.kubernetes.io/instance":"diskv","app.kubernetes.io/name":"diskv"}`, k.run(`{
		kubectl get service diskv diskv-members -o jsonpath='{range .items[*]}{.spec.selector}{"\n"}{end}'
		kubectl get statefulset,pdb -o jsonpath='{range .items[*]}{.spec.selector.matchLabels}{"\n"}{end}'
	} | sort -u`))
	k.refuses("helm upgrade diskv packaging/helm --set members=5", "cannot change")

	t.Log("names resolve late, and pods are alive but not ready before init")
	k.startPod("diskv", 0)
	k.await("podman logs diskv-0 2>&1", "peer is unreachable")
	k.startPod("diskv", 1)
	k.startPod("diskv", 2)
	k.await("set +e\n"+k.probes["diskv-0"]+"true", "ok\nok\nnot ready")
	k.run(page[1])
	k.awaitReady("diskv")

	t.Log("rolling upgrade to new addresses; one member also loses its volume")
	k.run("helm upgrade diskv packaging/helm --reuse-values --set backupClaim=backups")
	k.await(page[2], "has been upgraded")
	for i := 2; i >= 0; i-- {
		k.deletePods(fmt.Sprint("diskv-", i))
		k.await(fmt.Sprintf("kubectl exec diskv-%d -- diskvctl set without-%d written", (i+1)%3, i), "OK")
		if i == 1 {
			k.run("rm -r volumes/data-diskv-1")
		}
		k.startPod("diskv", i)
		k.await(k.probes[fmt.Sprint("diskv-", i)], "ready")
	}
	require.Equal(t, "localhost/diskv:next", k.run("podman ps --format {{.Image}} | sort -u"))
	const readAll = "for key in greeting without-{0,1,2}; do kubectl exec diskv-0 -- diskvctl get $key; done"
	k.await(readAll, "hello")
	k.await("kubectl exec diskv-0 -- diskvctl backup --to /backups", "")

	t.Log("without volumes, no empty group forms")
	k.deletePods("diskv-{0,1,2}")
	k.run("rm -r volumes/data-*")
	k.startPods("diskv")
	k.await("kubectl exec diskv-0 -- diskvctl status || true", notFormed)

	t.Log("a restore brings the data back")
	k.refuses("helm upgrade diskv packaging/helm --set restore={--from=/backups}", "no setting of a release")
	require.NotContains(t, k.run("exec 2>&1; LOCATION=/backups\n"+page[3]), "PodSecurity")
	k.deletePods("diskv-{0,1,2}")
	for i := range 3 {
		var spec podSpec
		k.get(fmt.Sprint("job/diskv-restore-", i), ".spec.template.spec", &spec)
		k.runPod("restore", spec, "--rm")
	}
	k.run(page[4] + "helm upgrade diskv packaging/helm --reuse-values")
	k.startPods("diskv")
	k.awaitReady("diskv")
	k.await(readAll, "hello")

	t.Log("shardmasters with TLS form by the command in the notes")
	notes := k.run(`"$dist/usr/bin/diskvctl" cert tls '*.masters-diskv-members.default.svc.cluster.local'
		kubectl create secret generic tls --from-file=tls/ca.crt --from-file=tls.crt=tls/member.crt --from-file=tls.key=tls/member.key
		helm install masters packaging/helm --set shardmaster=true,secret=diskv,tlsSecret=tls,flags={--log=json}`)
	k.startPods("masters-diskv")
	k.run("kubectl " + regexp.MustCompile(`exec .* init .*`).FindString(notes))
	k.awaitReady("masters-diskv")
	k.await("kubectl exec masters-diskv-0 -- diskvctl status", "no group has joined yet")
}
