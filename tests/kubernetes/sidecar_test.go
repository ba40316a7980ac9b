//go:build packages

package kubernetes

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSidecar(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "sidecar")
	// The proxy finds a new pod through DNS, so the rollout needs the chart's real pace.
	g.run(`sed -i "s/^settleSeconds:.*/$(grep ^settleSeconds: "$REPOSITORY/packaging/helm/values.yaml")/" packaging/helm/values.yaml`)
	secret, chart := g.installation()
	g.run(secret + "\n" + chart)
	// This test plays the application, from outside the pod.
	g.run(`mkdir packaging/kubernetes
		sed 's|REGISTRY/app:1|localhost/pause:1|; s|--listen=.*|--listen=:7379\n            - --allow-remote|' \
			"$REPOSITORY/packaging/kubernetes/sidecar.yaml" >packaging/kubernetes/sidecar.yaml`)
	g.follow("Connect an application", 1)
	host := g.run("kubectl get pods -l app=app -o jsonpath='{.items[0].status.podIP}'")
	c, err := endpoint{host: host, password: strings.TrimSpace(g.password())}.dial()
	require.NoError(t, err)
	defer func() { _ = c.Close() }()

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- countUntil(ctx, c) }()

	g.step("one connection outlives a deleted pod and a rollout, and no write runs twice")
	g.run("kubectl delete pod diskv-0 --grace-period=1")
	g.awaitHealthy(3)
	g.run(upgrade + "--set-string image.tag=$VERSION")
	stop()
	require.NoError(t, <-ended)
	require.Greater(t, strings.Count(g.run("kubectl logs deployment/app -c diskv-proxy"), "using a member"), 1)
}

// countUntil increments a counter on one connection, and repeats nothing.
func countUntil(ctx context.Context, c *connection) error {
	for n := int64(1); ctx.Err() == nil; n++ {
		reply, err := c.do("INCR", "counter")
		if err != nil {
			return fmt.Errorf("write %d: %w", n, err)
		}
		if reply.Int != n {
			return fmt.Errorf("write %d has the reply %d", n, reply.Int)
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}
