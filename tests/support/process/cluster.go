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

	options Options
	login   []string // the flags with the password of founders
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
		o.Args, c.login = slices.Concat(o.Args, []string{"--cluster-secret-file", secret}), []string{"--password-file", password}
	}
	c.options = o
	if o.Shardmasters == 0 {
		o.Groups = 1
	} else if err := c.createShardmasters(o.Shardmasters); err != nil {
		return err
	}
	for range o.Groups {
		if _, err := c.createGroup(o.Size); err != nil {
			return err
		}
	}
	return c.form(ctx, c.All()...)
}

func (c *Cluster) createShardmasters(size int) error {
	o := c.options
	o.Size = size
	c.Shardmasters = &Group{options: o, args: slices.Concat([]string{"shardmaster"}, c.login, o.Args), joinArgs: o.Args}
	return c.Shardmasters.create("masters")
}

func (c *Cluster) createGroup(size int) (*Group, error) {
	o, name := c.options, ""
	o.Size, o.Seed = size, o.Seed+uint64(len(c.Groups))+1
	g := &Group{options: o, args: slices.Concat(c.login, o.Args, o.StoreArgs), joinArgs: slices.Concat(o.Args, o.StoreArgs)}
	c.Groups = append(c.Groups, g)
	if c.Shardmasters != nil {
		name = fmt.Sprint("group-", len(c.Groups))
		g.args = append(g.args, "--group", strconv.Itoa(len(c.Groups)), "--shardmasters", strings.Join(c.Shardmasters.Public, ","))
	}
	return g, g.create(name)
}

// form waits until new groups are ready, and connects to new shardmasters.
func (c *Cluster) form(ctx context.Context, groups ...*Group) (err error) {
	for _, g := range groups {
		if err := g.form(ctx); err != nil {
			return err
		}
	}
	if c.Shardmasters != nil && c.Masters == nil {
		c.Masters, err = client.Options{Password: c.options.Password}.OpenShardmaster(ctx, c.Shardmasters.Public...)
	}
	return err
}

// Extend starts shardmasters and a second group beside a plain group, each with size members. The plain
// group stays plain until diskvctl cluster create.
func (c *Cluster) Extend(ctx context.Context, size int) error {
	c.options.Alone, c.options.Formed = false, false
	if err := c.createShardmasters(size); err != nil {
		return err
	}
	g, err := c.createGroup(size)
	if err != nil {
		return err
	}
	return c.form(ctx, c.Shardmasters, g)
}

// Close kills all processes and removes the networks.
func (c *Cluster) Close() {
	if c.Masters != nil {
		c.Masters.Close()
	}
	for _, g := range c.All() {
		Kill(g.Machines()...)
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

// Machines returns the present and former members of all groups.
func (c *Cluster) Machines() (all []*Member) {
	for _, g := range c.All() {
		all = append(all, g.Machines()...)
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
