package server_test

import (
	"strings"
	"testing"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestPageAndMetricsShowTheSameFinding(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := groupOf(t, inproc.Start(t, 1, func(o *server.Options) { o.HTTP = "127.0.0.1:0" }))
		c, site := g.dial(0), "http://"+g.nodes[0].HTTPAddr()
		c.do("SET k " + strings.Repeat("v", 2000))
		c.do("CONFIG SET maxmemory 1000")
		awaitPage(t, nil, site+"/metrics", `diskv_finding{class="fault",kind="memory_full"} 1`)
		awaitPage(t, nil, site+"/cluster.json", `"kind":"memory_full","condition":"refusing"`)
		awaitPage(t, nil, site+"/status.json", "has reached its memory limit")
	})
}
