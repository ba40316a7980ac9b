package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// Group is one replica group.
type Group struct {
	// Members has the present members. Their positions are their ids until the members change.
	Members []*Member
	// Public has the members' addresses for clients and peers: their own, or those of
	// their proxies.
	Public []string

	name     string
	options  Options
	args     []string // the start of the founders' command lines
	joinArgs []string // the start of the command lines with --join
	founders []string // for --peers
	network  network  // nil for direct connections

	mu       sync.Mutex // for changes of the members
	machines []*Member  // all that the group has ever had
	orders   int        // attempts of [Group.Order]
}

// create adds the members and their network, and starts the processes.
func (g *Group) create(name string) (err error) {
	o := g.options
	g.name = name
	if err := os.MkdirAll(filepath.Join(o.Dir, name), 0o700); err != nil {
		return err
	}
	for i := range o.Size {
		m, err := g.newMachine(fmt.Sprint("member-", i), i)
		if err != nil {
			return err
		}
		m.bootstrap = o.Network != Namespaces && !o.Formed && !o.Alone
		g.Members, g.Public = append(g.Members, m), append(g.Public, m.Addr)
	}
	if g.network = newNetwork(o); g.network != nil {
		if g.Public, err = g.network.attach(g.Members); err != nil {
			return err
		}
	}
	g.founders = slices.Clone(g.Public)
	for i, m := range g.Members {
		m.Public = g.Public[i]
	}
	for _, m := range g.punctual() {
		err = errors.Join(err, m.Start())
	}
	return err
}

// punctual returns the members that start with the group.
func (g *Group) punctual() []*Member {
	return slices.DeleteFunc(slices.Clone(g.Members), func(m *Member) bool { return m.Late })
}

// newMachine returns a member with addresses and a directory, but without a process.
func (g *Group) newMachine(name string, index int) (*Member, error) {
	addrs, err := FreePorts(2)
	if err != nil {
		return nil, err
	}
	o := g.options
	m := &Member{Name: filepath.Join(g.name, name), Index: index, Addr: addrs[0], HTTP: addrs[1], Binary: o.Binary, group: g}
	m.Dir = filepath.Join(o.Dir, m.Name)
	g.machines = append(g.machines, m)
	if o.Prepare != nil {
		err = o.Prepare(m)
	}
	return m, err
}

// form waits until a new group is ready.
func (g *Group) form(ctx context.Context) error {
	if o := g.options; o.Network == Namespaces || o.Alone && o.Password != "" && !o.Formed { // they have no --bootstrap
		err := Await(ctx, "the group to form", func() error {
			reply, err := g.Members[0].Do("DISKV.INIT")
			if strings.Contains(reply, "formed already") {
				return nil // an earlier reply was lost
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, m := range g.punctual() {
		if err := m.Ready(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Start starts the members that are not running. It does not wait until they are ready.
func (g *Group) Start() (err error) {
	for _, m := range g.Members {
		if !m.Running() {
			err = errors.Join(err, m.Start())
		}
	}
	return err
}

// Kill kills all members at once.
func (g *Group) Kill() { Kill(g.Members...) }

// Leader waits for a member that regards itself as the leader. A paused leader may briefly
// do so after it resumes.
func (g *Group) Leader(ctx context.Context) (leader *Member, err error) {
	err = Await(ctx, "a leader", func() error {
		for _, m := range g.Members {
			if m.Running() && !m.paused && m.Leads() {
				leader = m
				return nil
			}
		}
		return errors.New("no member leads")
	})
	return leader, err
}

// Ready waits until all members are ready.
func (g *Group) Ready(ctx context.Context) error {
	for _, m := range g.Members {
		if err := m.Ready(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Converged waits until all members are ready, and have applied their whole logs up to the
// same slot.
func (g *Group) Converged(ctx context.Context) error {
	return Await(ctx, "equal logs", func() error {
		var last string
		for i, m := range g.Members {
			info, err := m.readyInfo()
			if err != nil {
				return err
			}
			if i == 0 {
				last = info["slot_last"]
			}
			if info["slot_applied"] != last || info["slot_last"] != last {
				return fmt.Errorf("%s has applied %s of %s slots, and %s has %s", m.Name, info["slot_applied"], info["slot_last"], g.Members[0].Name, last)
			}
		}
		return nil
	})
}

// Stop sends SIGTERM to all members at once. Each must exit with status 0.
func (g *Group) Stop(ctx context.Context) error {
	for _, m := range g.Members {
		if err := m.Signal(syscall.SIGTERM); err != nil {
			return err
		}
	}
	for _, m := range g.Members {
		if status, err := m.Wait(ctx); err != nil || status != 0 {
			return errors.Join(err, m.Err())
		}
	}
	return nil
}

// Configure changes a setting of the group.
func (g *Group) Configure(ctx context.Context, name, value string) error {
	return Await(ctx, "the setting "+name, func() error {
		_, err := g.Members[0].Do("CONFIG", "SET", name, value)
		return err
	})
}

// UseValueFiles turns values-on-disk on, and lets each list of a few KiB be sealed into tiny blocks.
func (g *Group) UseValueFiles(ctx context.Context) error {
	if err := g.Configure(ctx, "values-on-disk", "yes"); err != nil {
		return err
	}
	return g.Configure(ctx, "list-spill-bytes", "1")
}

// AwaitField waits until a field of INFO has a value on all members.
func (g *Group) AwaitField(ctx context.Context, field, value string) error {
	return Await(ctx, field+":"+value, func() error {
		for _, m := range g.Members {
			info, err := m.readyInfo()
			if err != nil {
				return err
			}
			if info[field] != value {
				return fmt.Errorf("%s has %s:%s", m.Name, field, info[field])
			}
		}
		return nil
	})
}
