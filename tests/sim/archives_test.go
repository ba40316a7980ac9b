package sim

import "testing"

// The few seeds of TestMembers may miss the ways on which a read can be lost.
func TestArchivistsLoseNoRecord(t *testing.T) {
	meet(t, Options{Light: true, Ops: defaultOps}, searchOrder(1, 1500, 1, 192, 285, 37),
		"members: logged read sent back",
		"members: deletion refused behind a failed read",
		"members: large logged read at a follower",
		"members: large logged read found in a snapshot",
	)
}

// The same holds for those of TestProxy.
func TestArchivistsLoseNoRecordBehindTheProxy(t *testing.T) {
	meet(t, Options{Proxy: true, Ops: defaultOps}, searchOrder(1, 1500, 1, 23, 29, 80),
		"proxy: link resumed after a long read",
		"proxy: write refused behind a failed read",
		"proxy: transaction aborted behind a failed read",
		"proxy: large read fetched",
		proxySnapshot,
	)
}
