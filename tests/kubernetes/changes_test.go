//go:build packages

package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestResizing(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "resizing")
	w := g.install("--set storage.size=5Gi")
	grow := g.block("Resize", 1)

	g.step("changes that cannot work stop no pod")
	g.refusesChange(upgrade+"--set storage.storageClass=local", "className")
	g.refusesChange(grow, "can place only 3 of 5")
	g.refusesChange(upgrade+"--set resources.requests.memory=1.5Ti,resources.limits.memory=1.5Ti", "Insufficient memory")
	g.refusesChange(upgrade+"--set members=1", "cannot shrink to one member")
	g.refusesChange(upgrade+"--set storage.size=20Gi", "Grow a volume")

	g.step("volumes grow, and the pods keep running")
	before := g.run(containers)
	g.follow("Grow a volume", 1)
	require.Equal(t, "20Gi 20Gi 20Gi", g.field("pvc", ".items[*].spec.resources.requests.storage"))
	require.Equal(t, before, g.run(containers))
	w.checkUninterrupted()

	g.step("five members share the nodes")
	g.run(upgrade + "--set spreadBy=,resources.requests.memory=320Mi,resources.limits.memory=320Mi")
	g.refusesChange(upgrade+"--set members=5,resources.requests.cpu=500", "for the new members")
	g.run(grow)
	g.awaitHealthy(5)
	w.checkUninterrupted()

	g.step("the resized group loses its majority, and has two survivors")
	g.loseMajority(w, "diskv-1", "diskv-2", "diskv-4")
	g.run(g.edited(g.block("A majority is lost", 1), "diskv-2", "diskv-2 diskv-4 --accept-unread"))
	g.run("kubectl wait --for condition=Ready=false --timeout 5m pod/diskv-0 pod/diskv-3")
	g.follow("A majority is lost", 2)
	w.check()
	g.awaitHealthy(5)

	g.step("back to three")
	g.follow("Resize", 2)
	g.awaitHealthy(3)
	g.await("kubectl exec diskv-0 -- diskvctl member list", "3 voters")
	w.checkUninterrupted()
}

func TestTLS(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "tls")
	w := g.install("")
	g.follow("Turn on TLS", 1)
	enable := g.block("Turn on TLS", 2)

	g.step("without the permission to stop, or with a wrong certificate, no pod stops")
	g.refusesChange(g.edited(enable, " --set switchTLS=enable", ""), "switchTLS=enable")
	g.run("mkdir wrong; cd wrong\n" + g.edited(g.edited(g.block("Turn on TLS", 1), "diskv-members", "others"), "diskv-tls", "wrong"))
	g.refusesChange(g.edited(enable, "diskv-tls", "wrong"), "need a valid certificate")
	with := func(values string) string { return g.edited(enable, "switchTLS=enable", "switchTLS=enable,"+values) }
	g.refusesChange(with("resources.requests.cpu=500"), "Insufficient cpu")
	g.refusesChange(with("serviceAccountName=typo"), "error looking up service account")
	g.refusesChange(with("affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=none"), "together with podAffinity")
	w.checkUninterrupted()

	g.step("TLS begins after one stop")
	plain := w.server()
	g.run(enable)
	authority := x509.NewCertPool()
	require.True(t, authority.AppendCertsFromPEM([]byte(g.run("cat tls/ca.crt"))))
	w.reconfigure(func(e *endpoint) { e.tls = &tls.Config{RootCAs: authority, ServerName: "diskv"} })
	w.check()
	g.awaitHealthy(3)
	_, err := plain.do("PING")
	require.Error(t, err)

	g.step("a rollback is refused, and names the way back")
	g.refusesChange("helm rollback diskv 1", "helm upgrade --set tlsSecret= --set switchTLS=disable")
	g.refuses(upgrade, "another operation")
	g.follow("Upgrade", 2)
	g.run(upgrade + "--set tlsSecret= --set switchTLS=disable")
	w.reconfigure(func(e *endpoint) { e.tls = nil })
	w.check()
}
