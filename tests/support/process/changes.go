package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
)

// Machines returns the present, former and joining members.
func (g *Group) Machines() []*Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.machines)
}

// NewJoiner returns a machine with new addresses, whose start asks the present members for a place.
// It replaces dead, unless that is nil. It is not among the Members until [Group.Enlist] or
// [Group.Succeed].
func (g *Group) NewJoiner(dead *Member) (*Member, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, err := g.newMachine(fmt.Sprint("joiner-", len(g.machines)-len(g.founders)+1), -1)
	if err != nil {
		return nil, err
	}
	m.Public, m.Join = m.Addr, []string{"--join", strings.Join(g.Public, ",")}
	if dead != nil {
		m.Join = append(m.Join, "--replace", strconv.Itoa(dead.Index))
	}
	if g.network != nil {
		m.Public, err = g.network.extend(m)
	}
	return m, err
}

// Counted waits until a member that joins votes and is ready, and sets its Index.
func (m *Member) Counted(ctx context.Context) error {
	err := Await(ctx, m.Name+" to count", func() error {
		if err := m.Err(); err != nil {
			return err
		}
		places, err := m.Places()
		if err != nil {
			return err
		}
		own := places[m.Public]
		if own.State != "voter" || own.Health != "current" {
			return fmt.Errorf("the members are %+v", places)
		}
		m.Index = own.ID
		return nil
	})
	if err != nil {
		return err
	}
	return m.Ready(ctx)
}

// Enlist waits until running joiners count, and appends them to the Members.
func (g *Group) Enlist(ctx context.Context, joiners ...*Member) error {
	for _, m := range joiners {
		if err := m.Counted(ctx); err != nil {
			return err
		}
		g.edit(func() { g.Members = append(g.Members, m) })
	}
	return nil
}

// Succeed gives a joiner the position of a former member among the Members, and the clients of its
// proxy. Goroutines may do so at once for different positions.
func (g *Group) Succeed(former, m *Member) {
	if p, ok := g.network.(*proxies); ok {
		p.successors.Store(former, m)
	}
	g.edit(func() { g.Members[slices.Index(g.Members, former)] = m })
}

// Forget takes a former member from the Members.
func (g *Group) Forget(m *Member) {
	g.edit(func() {
		g.Members = slices.DeleteFunc(slices.Clone(g.Members), func(other *Member) bool { return other == m })
	})
}

// edit changes the Members, and lets Public follow.
func (g *Group) edit(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	g.Public = nil
	for _, m := range g.Members {
		g.Public = append(g.Public, m.Public)
	}
}

// Add starts n members with --join, and waits until they count.
func (g *Group) Add(ctx context.Context, n int) (added []*Member, _ error) {
	for range n {
		m, err := g.NewJoiner(nil)
		if err != nil {
			return nil, err
		}
		if err := m.Start(); err != nil {
			return nil, err
		}
		added = append(added, m)
	}
	return added, g.Enlist(ctx, added...)
}

// Replace kills a member, starts another machine with --replace, and waits until that counts.
func (g *Group) Replace(ctx context.Context, dead *Member) (*Member, error) {
	dead.Kill()
	m, err := g.NewJoiner(dead)
	if err != nil {
		return nil, err
	}
	if err := m.Start(); err != nil {
		return nil, err
	}
	g.Succeed(dead, m)
	return m, m.Counted(ctx)
}

// Remove removes a member. It does not wait for the end of its process.
func (g *Group) Remove(ctx context.Context, m *Member) error {
	if err := g.Order(ctx, "REMOVE", strconv.Itoa(m.Index), m.Public); err != nil {
		return err
	}
	g.Forget(m)
	return nil
}

// exitRetired is the exit status of a removed or replaced member.
const exitRetired = 3

// Retired waits until the process ends as a removed or replaced member does.
func (m *Member) Retired(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	status, err := m.Wait(ctx)
	if err == nil && status != exitRetired {
		err = m.Err()
	}
	return err
}

// orderTimeout is longer than a member works on DISKV.MEMBERS before it answers TRYAGAIN.
const orderTimeout = 3 * time.Second

// Order sends a subcommand of DISKV.MEMBERS to one member after the other, until the group has carried it out.
// A refusal is an error of the type [resp.ErrorReply].
func (g *Group) Order(ctx context.Context, words ...string) (refusal error) {
	err := Await(ctx, strings.Join(words, " "), func() error {
		g.mu.Lock()
		g.orders++
		m := g.Members[g.orders%len(g.Members)]
		g.mu.Unlock()
		_, err := m.members(words...)
		if reply, ok := errors.AsType[resp.ErrorReply](err); ok && reply.Code() == "ERR" {
			refusal, err = err, nil
		}
		return err
	})
	return errors.Join(err, refusal)
}

func (m *Member) members(words ...string) (resp.Value, error) {
	c, err := m.Dial()
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	c.Timeout = orderTimeout
	return c.Do(append([]string{"DISKV.MEMBERS"}, words...)...)
}

// Place is a member in the reply to DISKV.MEMBERS LIST.
type Place struct {
	ID            int
	State, Health string // the health is empty unless the leader has answered
}

// Places returns the members of the group by their public addresses.
func (m *Member) Places() (map[string]Place, error) {
	list, err := m.members("LIST")
	places := make(map[string]Place)
	for _, p := range field(list, "members").Elems {
		text := func(name string) string { return string(field(p, name).Str) }
		places[text("address")] = Place{int(field(p, "id").Int), text("state"), text("health")}
	}
	return places, err
}

// field returns a value from an array of names and values.
func field(v resp.Value, name string) resp.Value {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if string(v.Elems[i].Str) == name {
			return v.Elems[i+1]
		}
	}
	return resp.Value{}
}
