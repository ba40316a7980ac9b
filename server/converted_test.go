package server_test

import (
	"fmt"
	"strings"
	"testing"

	"diskv/paxos"
	"diskv/server"
)

// securedGroup starts a forwarding group with a secret, whose connections log in.
func securedGroup(tb testing.TB, size int, changes ...func(*server.Options)) *group {
	tb.Helper()
	g := steadyGroup(tb, size, append([]func(*server.Options){secured}, changes...)...)
	g.password = firstPassword
	return g
}

// convert makes a group of securedGroup the first one of new shardmasters.
func (g *group) convert() *cluster {
	g.t.Helper()
	c := g.newShardmasters()
	c.create()
	return c
}

// newShardmasters starts the shardmasters for a group of securedGroup, which stays plain.
func (g *group) newShardmasters() *cluster {
	g.t.Helper()
	masters := securedGroup(g.t, 1, func(o *server.Options) { o.Service, o.Group, o.Forward = paxos.ServiceShardmaster, 0, false })
	return &cluster{t: g.t, masters: masters, groups: []*group{g}}
}

// create converts that group.
func (c *cluster) create() {
	c.t.Helper()
	c.groups[0].dialLeader().await("OK", "DISKV.CLUSTER CREATE "+c.masters.opts[0].Listen)
}

// grow adds a group to a converted cluster, and waits until it has its shards.
func (c *cluster) grow(size int, changes ...func(*server.Options)) *group {
	c.t.Helper()
	id := len(c.groups) + 1
	g := securedGroup(c.t, size, append(changes, func(o *server.Options) {
		o.Service, o.Group, o.Shardmasters = paxos.ServiceSharded, uint64(id), c.addrs(c.masters)
	})...)
	c.groups, g.password = append(c.groups, g), c.groups[0].password
	c.change(fmt.Sprint("JOIN ", id, " ", strings.Join(c.addrs(g), " ")))
	c.settle()
	return g
}
