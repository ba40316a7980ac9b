//go:build packages

package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// usualValues has the values that users of other charts set. The rig has no Prometheus Operator, and enforces no NetworkPolicy.
const usualValues = `
members: 1
podLabels: {team: shop}
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$NODE]}]
service: {type: NodePort, annotations: {team: shop}}
networkPolicy: {enabled: true}
env: {DISKV_MAX_CLIENTS: 321}
extraVolumes: [{name: extra, configMap: {name: extra}}]
extraVolumeMounts: [{name: extra, mountPath: /extra}]
diskvConfig: |
  maxmemory-policy volatile-lru
auth:
  aclConfig: |
    user shop on >of-the-shop ~shop:* +@all
`

func TestUsualValuesTakeEffect(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "values")
	node := g.field("nodes", ".items[0].metadata.name")
	g.run("kubectl create configmap extra --from-literal password=of-the-shop")
	g.run("NODE=" + node + "\ncat >values.yaml <<END" + usualValues + "END")
	w := g.install("--values values.yaml")
	setting := func(name string) string {
		reply, err := w.server().do("CONFIG", "GET", name)
		require.NoError(t, err)
		return string(reply.Elems[1].Str)
	}

	require.Equal(t, node+" shop", g.field("pod/diskv-0", ".spec.nodeName} {.metadata.labels.team"))
	require.Equal(t, "NodePort shop", g.field("service/diskv", ".spec.type} {.metadata.annotations.team"))
	require.Contains(t, g.field("networkpolicy/diskv", ".spec.ingress[*].ports[*].port"), "7379")
	require.Equal(t, "321", setting("maxclients"))
	require.Equal(t, "volatile-lru", setting("maxmemory-policy"))

	g.step("a user of the ACL file logs in with a file of the extra volume")
	const asShop = "kubectl exec diskv-0 -- diskvctl --user shop --password-file /extra/password "
	g.run(asShop + "set shop:cart full")
	g.refuses(asShop+"set greeting hello", "NOPERM")

	g.step("an upgrade passes its check with these values")
	g.run(upgrade + "--set env.DISKV_MAX_CLIENTS=432")
	w.check()
	require.Equal(t, "432", setting("maxclients"))
}
