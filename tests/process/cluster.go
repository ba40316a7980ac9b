package process

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"diskv/client"
	"diskv/shard"
)

// ClusterOptions configures a [Cluster].
type ClusterOptions struct {
	Binary       string   // path of diskvd
	Dir          string   // for all files of the processes
	Shardmasters int      // members of the shardmaster group; 0 means no such group, and every group owns every shard
	Groups       int      // number of groups with keys
	Size         int      // number of members in each group
	Args         []string // additional flags for all members of all groups
	StoreArgs    []string // additional flags for the groups with keys only
	// Network carries all traffic to the shardmasters, from clients, and between groups.
	// nil means direct connections. The cluster does not close the network.
	Network *Network
}

// Cluster is a sharded store: groups numbered from 1, and the shardmasters that assign
// shards to them.
type Cluster struct {
	Shardmasters *Group // nil if there are none
	Groups       []*Group
}

// NewCluster chooses the addresses. It starts no process, and no group is in a config yet.
func NewCluster(o ClusterOptions) (*Cluster, error) {
	c := &Cluster{}
	args := o.Args
	if o.Shardmasters > 0 {
		masters, err := NewGroup(Options{
			Binary: o.Binary, Dir: filepath.Join(o.Dir, "shardmasters"), Size: o.Shardmasters,
			Command: "shardmaster", Args: o.Args, Network: o.Network,
		})
		if err != nil {
			return nil, err
		}
		c.Shardmasters = masters
		args = append([]string{"--shardmasters", strings.Join(masters.Public, ",")}, args...)
	}
	for i := range o.Groups {
		number := strconv.Itoa(i + 1)
		g, err := NewGroup(Options{
			Binary: o.Binary, Dir: filepath.Join(o.Dir, "group-"+number), Size: o.Size,
			Args: slices.Concat([]string{"--group", number}, args, o.StoreArgs), Network: o.Network,
		})
		if err != nil {
			return nil, err
		}
		c.Groups = append(c.Groups, g)
	}
	return c, nil
}

// All returns every group, the shardmasters first.
func (c *Cluster) All() []*Group {
	if c.Shardmasters == nil {
		return c.Groups
	}
	return append([]*Group{c.Shardmasters}, c.Groups...)
}

// Group returns the group with the given number.
func (c *Cluster) Group(id shard.GroupID) *Group { return c.Groups[id-1] }

// Start starts all members that are not running.
func (c *Cluster) Start() error {
	for _, g := range c.All() {
		if err := g.Start(); err != nil {
			return err
		}
	}
	return nil
}

// Close kills all running processes.
func (c *Cluster) Close() {
	for _, g := range c.All() {
		g.Close()
	}
}

// Settled waits until every group serves all its shards in the config, and no group is
// leaving.
func (c *Cluster) Settled(ctx context.Context, masters *client.Shardmaster, config uint64) error {
	return wait(ctx, fmt.Sprintf("config %d", config), func() error {
		groups, err := masters.Groups(ctx)
		if err != nil {
			return err
		}
		for _, g := range groups {
			if g.Leaving || g.Settled < config {
				return fmt.Errorf("group %d: leaving %t, settled %d, drained %t", g.ID, g.Leaving, g.Settled, g.Drained)
			}
		}
		return nil
	})
}
