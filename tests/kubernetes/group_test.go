//go:build packages

package kubernetes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Scripts that several tests need.
const (
	status  = "kubectl exec diskv-0 -- diskvctl status 2>&1 || true"
	upgrade = "helm upgrade diskv packaging/helm --reset-then-reuse-values --wait "
	members = " -l app.kubernetes.io/instance=diskv,statefulset.kubernetes.io/pod-name "
	// containers prints a text that changes whenever a member restarts.
	containers = "kubectl get pods" + members + "-o jsonpath='{.items[*].status.containerStatuses[*].containerID}'"
)

// group is the Helm release diskv, in a namespace of its own.
type group struct {
	shell
	namespace string
	began     time.Time
}

// newGroup creates a namespace, and a workstation with a copy of the chart. Its defaults are small, so that many
// groups fit on the nodes, and its waits are short.
func newGroup(t *testing.T, namespace string) *group {
	t.Helper()
	g := &group{t: t, dir: t.TempDir(), namespace: namespace, began: time.Now()}
	g.prelude = `export KUBECONFIG=$PWD/kubeconfig; REGISTRY=localhost VERSION=next NAMESPACE=` + namespace
	g.run(`(umask 077; sed "s/user: admin}/user: admin, namespace: $NAMESPACE}/" "$RIG/kubeconfig" >kubeconfig)
		kubectl create namespace $NAMESPACE
		kubectl label namespace $NAMESPACE pod-security.kubernetes.io/enforce=restricted
		mkdir packaging previous older
		cp -RL "$REPOSITORY/packaging/helm" packaging/
		cp -RL "$RIG/previous/packaging/helm" previous/
		cp -RL "$RIG/older/packaging/helm" older/
		sed -Ei 's/cpu: 500m/cpu: 10m/; s/memory: 2Gi/memory: 256Mi/' {packaging,previous,older}/helm/values.yaml
		sed -Ei 's/^(settleSeconds:) [0-9]+/\1 1/; s/(placementSeconds:) [0-9]+/\1 10/' {packaging,previous}/helm/values.yaml`)
	t.Cleanup(func() {
		if t.Failed() {
			g.describe()
		}
		g.run("kubectl delete namespace $NAMESPACE --wait=false")
	})
	return g
}

// describe logs the state of the namespace.
func (g *group) describe() {
	out, _ := g.try(`exec 2>&1; set +e
		kubectl get nodes,pods,jobs,pvc -o wide
		kubectl get events --field-selector type=Warning --sort-by lastTimestamp | tail -n 15
		for pod in $(kubectl get pods -o name); do echo "== $pod"; kubectl logs --request-timeout 5s --tail 20 $pod; done`)
	g.t.Log(out)
}

// step logs what the test does next.
func (g *group) step(text string) {
	g.t.Helper()
	g.t.Logf("%3.0f s: %s", time.Since(g.began).Seconds(), text)
}

// block returns commands of the manual, for the namespace of the group.
func (g *group) block(heading string, number int) string {
	g.t.Helper()
	commands, err := page.follow(heading, number)
	require.NoError(g.t, err)
	return strings.ReplaceAll(commands, ".default.svc", "."+g.namespace+".svc")
}

// follow runs commands of the manual.
func (g *group) follow(heading string, number int) string {
	g.t.Helper()
	return g.run(g.block(heading, number))
}

// edited returns commands in which a text is replaced, as the manual tells its reader to.
func (g *group) edited(commands, old, replacement string) string {
	g.t.Helper()
	require.Contains(g.t, commands, old)
	return strings.ReplaceAll(commands, old, replacement)
}

// installation returns the manual's commands that create the Secret and install the chart.
func (g *group) installation() (secret, chart string) {
	g.t.Helper()
	secret, chart, _ = strings.Cut(strings.TrimSpace(g.block("Install", 1)), "\n")
	return secret, chart
}

// install installs the chart with further flags of Helm, and starts a client.
func (g *group) install(flags string) *writer {
	g.t.Helper()
	secret, chart := g.installation()
	g.run(secret + "\n" + chart + " " + flags)
	return g.startWriter()
}

// uninstall removes the release, and waits for its pods to end. Helm's own --wait can give up after a few seconds.
func (g *group) uninstall() {
	g.t.Helper()
	g.run("helm uninstall diskv")
	g.await("kubectl get pods 2>&1", "No resources found")
}

// refusesChange checks that an upgrade fails with a message, and that no member has stopped.
func (g *group) refusesChange(script, message string) {
	g.t.Helper()
	const state = "kubectl get statefulset/diskv pod/diskv-{0,1,2} -o jsonpath='{.items[0].spec} {..containerID}'"
	before := g.run(state)
	g.refuses(script, message)
	require.Equal(g.t, before, g.run(state))
}

// awaitHealthy waits until the group has n ready members, and the status has no advice.
func (g *group) awaitHealthy(n int) {
	g.t.Helper()
	g.await("kubectl get statefulset diskv -o jsonpath='{.status.readyReplicas} of {.status.replicas}'", fmt.Sprintf("%d of %d", n, n))
	g.await(status, fmt.Sprintf("up, can lose %d more", n/2))
}

func (g *group) field(object, path string) string {
	g.t.Helper()
	return g.run(fmt.Sprintf("kubectl get %s -o jsonpath='{%s}'", object, path))
}

func (g *group) password() string {
	g.t.Helper()
	return g.run("kubectl get secret diskv -o jsonpath={.data.password} | base64 -d")
}
