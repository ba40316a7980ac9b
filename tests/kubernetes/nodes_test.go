//go:build packages

package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNodes runs alone, because all groups share the nodes. It leaves three of them.
func TestNodes(t *testing.T) {
	g := newGroup(t, "nodes")
	w := g.install("")
	require.Contains(t, g.follow("Install", 2), "nothing to do")
	g.reachServicesThrough("diskv-0")
	node := g.field("pod/diskv-2", ".spec.nodeName")
	other := g.field("pod/diskv-1", ".spec.nodeName")

	g.step("a drain needs no further flag, and a second one waits for the budget")
	g.run("NODE=" + node + "\n" + g.block("Drain a node", 1))
	g.await("kubectl get pod diskv-2", "Pending")
	g.refuses("NODE="+other+"\n"+g.edited(g.block("Drain a node", 1), "\n", " --timeout 3s\n"), "disruption budget")
	g.run("for NODE in " + node + " " + other + "; do\n" + g.block("Drain a node", 2) + "done")
	g.awaitHealthy(3)
	w.checkUninterrupted()

	g.step("a node with a local volume dies")
	replace := g.block("A node or a volume is lost", 1)
	g.refuses(replace, "ready")
	g.killNode(node)
	g.run("add-node.sh 4")
	g.await(status, "diskvctl kubernetes replace diskv-2")
	require.NotContains(t, g.run(status), "member replace")
	g.run("kubectl wait --for condition=Ready=false --timeout 5m pod/diskv-2")
	w.check()

	g.step("its member comes back on a new node")
	g.run(replace)
	g.follow("A node or a volume is lost", 2)
	require.Equal(t, "node-4", g.field("pod/diskv-2", ".spec.nodeName"))
	g.awaitHealthy(3)
	w.checkUninterrupted()
	g.run("kubectl delete node " + node)
}
