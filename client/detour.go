package client

import "slices"

// choose returns the address for the next attempt of a call. That is the presumed leader,
// unless the last dial to it has failed. The call then tries the other ways to its group in
// turn, because every member forwards or redirects.
func (n *network) choose(c *call, g *group, leader string) string {
	redirected := c.redirected
	c.redirected = false
	if redirected || !n.isDown(leader) {
		return leader
	}
	ways := slices.Clone(g.members)
	if !c.ownGroup {
		ways = append(ways, slices.DeleteFunc(n.trust.forwarders(), func(addr string) bool { return slices.Contains(ways, addr) })...)
	}
	var given, others, down []string
	for _, addr := range ways {
		switch via, _ := n.trust.entrance(addr); {
		case n.isDown(addr):
			down = append(down, addr)
		case slices.Contains(g.members, addr) && (via != "" || n.trust.isGiven(addr)):
			given = append(given, addr)
		default:
			others = append(others, addr)
		}
	}
	for _, addr := range slices.Concat(given, others, down) {
		if !slices.Contains(c.detours, addr) {
			c.detours = append(c.detours, addr)
			return addr
		}
	}
	c.detours = nil
	return leader
}

// isDown reports whether the last dial to an address has failed.
func (n *network) isDown(addr string) bool {
	nd := n.node(addr)
	return nd != nil && nd.down.Load()
}

// revive dials an address in the background if the last dial to it has failed.
func (n *network) revive(addr string) {
	if nd := n.node(addr); nd != nil && nd.down.Load() {
		_, _ = n.begin(addr, nd, &nd.lanes[laneRead].slots[0])
	}
}

// startOver follows a cluster that has replaced the client's own at a given address. Call it
// only when no member answers. It reports whether the client has a new cluster.
func (n *network) startOver() bool {
	if !n.trust.succeed() {
		return false
	}
	n.mu.Lock()
	old := n.nodes
	n.nodes = make(map[string]*node)
	n.mu.Unlock()
	for _, nd := range old {
		nd.close()
	}
	return true
}
