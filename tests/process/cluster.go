package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"diskv/client"
	"diskv/shard"
)

// Options configures a [Cluster]. By default it is one plain group of three members.
type Options struct {
	Dir          string   // for the members' directories and logs
	Binary       string   // path of diskvd; the default is the result of [Binary]
	Size         int      // members of each group with keys
	Shardmasters int      // number of shardmasters
	Groups       int      // number of groups with keys, if there are shardmasters
	Args         []string // additional flags for every process
	StoreArgs    []string // additional flags for the groups with keys
	// BootstrapOnce passes --bootstrap only to the first start of a member. By default
	// every start has the flag, which is also correct.
	BootstrapOnce bool
	Formed        bool   // the directories exist, so no start has --bootstrap
	Alone         bool   // the only member is a single node, without --peers
	Password      string // of the default user; the members then get a cluster secret too
	Network       Network
	Seed          uint64 // for the faults of the network
	// Prepare may change each member before its first start.
	Prepare func(*Member) error
}

const clusterSecret = "the-secret-of-the-members-in-a-test"

// Cluster is one plain group, or sharded groups with their shardmasters.
type Cluster struct {
	Groups       []*Group
	Shardmasters *Group              // nil for a plain group
	Masters      *client.Shardmaster // a client of the shardmasters
}

// Start starts a cluster and waits until all members are ready. No group has joined yet.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	c := &Cluster{}
	if err := c.start(ctx, o); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context, o Options) (err error) {
	o.Size = cmp.Or(o.Size, 3)
	if o.Binary == "" {
		if o.Binary, err = Binary(); err != nil {
			return err
		}
	}
	if o.Password != "" {
		password, secret := filepath.Join(o.Dir, "password"), filepath.Join(o.Dir, "secret")
		err := errors.Join(os.WriteFile(password, []byte(o.Password+"\n"), 0o600), os.WriteFile(secret, []byte(clusterSecret+"\n"), 0o600))
		if err != nil {
			return err
		}
		o.Args = slices.Concat(o.Args, []string{"--password-file", password, "--cluster-secret-file", secret})
	}
	if o.Shardmasters == 0 {
		o.Groups = 1
	} else {
		c.Shardmasters = &Group{options: o, args: append([]string{"shardmaster"}, o.Args...)}
		c.Shardmasters.options.Size = o.Shardmasters
		if err := c.Shardmasters.create("masters"); err != nil {
			return err
		}
	}
	for i := range o.Groups {
		o.Seed++
		g, name := &Group{options: o, args: slices.Concat(o.Args, o.StoreArgs)}, ""
		c.Groups = append(c.Groups, g)
		if c.Shardmasters != nil {
			name = fmt.Sprint("group-", i+1)
			g.args = append(g.args, "--group", strconv.Itoa(i+1), "--shardmasters", strings.Join(c.Shardmasters.Public, ","))
		}
		if err := g.create(name); err != nil {
			return err
		}
	}
	for _, g := range c.All() {
		if err := g.form(ctx); err != nil {
			return err
		}
	}
	if c.Shardmasters != nil {
		c.Masters, err = client.Options{Password: o.Password}.OpenShardmaster(ctx, c.Shardmasters.Public...)
	}
	return err
}

// Close kills all processes and removes the networks.
func (c *Cluster) Close() {
	if c.Masters != nil {
		c.Masters.Close()
	}
	for _, g := range c.All() {
		g.Kill()
		if g.network != nil {
			g.network.close()
		}
	}
}

// All returns every group, the shardmasters first.
func (c *Cluster) All() []*Group {
	if c.Shardmasters == nil {
		return c.Groups
	}
	return append([]*Group{c.Shardmasters}, c.Groups...)
}

// Group returns the group with the given number. Numbers start at 1.
func (c *Cluster) Group(id shard.GroupID) *Group { return c.Groups[id-1] }

// Members returns the members of all groups, the shardmasters first.
func (c *Cluster) Members() (all []*Member) {
	for _, g := range c.All() {
		all = append(all, g.Members...)
	}
	return all
}

// Addrs returns the public addresses of all members with keys.
func (c *Cluster) Addrs() (all []string) {
	for _, g := range c.Groups {
		all = append(all, g.Public...)
	}
	return all
}

// JoinAll adds all groups to the config, and waits until they serve their shards.
func (c *Cluster) JoinAll(ctx context.Context) (err error) {
	var config uint64
	for i, g := range c.Groups {
		if config, err = c.Masters.Join(ctx, shard.GroupID(i+1), g.Public); err != nil {
			return err
		}
	}
	return c.Settled(ctx, config)
}

// Settled waits until every group serves all its shards in a config, and no group is leaving.
func (c *Cluster) Settled(ctx context.Context, config uint64) error {
	return Await(ctx, fmt.Sprint("config ", config), func() error {
		groups, err := c.Masters.Groups(ctx)
		for _, g := range groups {
			if g.Leaving || g.Settled < config {
				return fmt.Errorf("group %d: leaving %t, settled %d, drained %t", g.ID, g.Leaving, g.Settled, g.Drained)
			}
		}
		return err
	})
}
