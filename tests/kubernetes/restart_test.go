//go:build packages

package kubernetes

import (
	"context"
	"net"
	"regexp"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
)

// checkRestarts requires that a restarted member is back within three seconds after its load, whatever DNS says.
func checkRestarts(g *group, w *writer) {
	t := g.t
	for _, pod := range []string{"diskv-0", "diskv-1"} { // the leader, and a follower
		// A try counts only if the cache has outlasted it, and the machine may stall for seconds.
		back := false
		for try := 0; try < 5 && !back; try++ {
			g.await("kubectl exec diskv-0 -- diskvctl leader move 0", "")
			took, cached := g.restart(pod)
			t.Logf("%s has a leader %v after its load; DNS still lacks its address: %t", pod, took, cached)
			back = cached && took < 3*time.Second
			g.awaitHealthy(3)
		}
		require.True(t, back, pod)
	}
	w.checkUninterrupted()
}

// restart deletes a pod. It returns the time from the load of the new one to its first contact with a leader,
// and whether DNS gives an outdated answer even then.
func (g *group) restart(pod string) (took time.Duration, cached bool) {
	g.t.Helper()
	g.lookUp(pod) // fills the cache
	g.run("kubectl delete pod " + pod)
	g.await("kubectl logs "+pod, "group has a leader")
	answer := g.lookUp(pod)
	log := g.run("kubectl logs " + pod)
	loggedAt := func(message string) time.Time {
		match := regexp.MustCompile(`time=(\S+) level=INFO msg="?` + message).FindStringSubmatch(log)
		require.NotNil(g.t, match, "%s in %s", message, log)
		at, err := time.Parse(time.RFC3339, match[1])
		require.NoError(g.t, err)
		return at
	}
	g.run("kubectl wait --for condition=Ready --timeout 5m pod/" + pod)
	return loggedAt("group has a leader").Sub(loggedAt("serving")), !slices.Contains(answer, g.field("pod/"+pod, ".status.podIP"))
}

// lookUp asks the cluster's DNS for the addresses of a pod. An unknown name has none.
func (g *group) lookUp(pod string) []string {
	g.t.Helper()
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, "10.0.0.254:53")
	}}
	addresses, err := resolver.LookupHost(g.t.Context(), pod+".diskv-members."+g.namespace+".svc.cluster.local.")
	if err != nil {
		require.ErrorContains(g.t, err, "no such host")
	}
	return addresses
}
