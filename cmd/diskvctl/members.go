package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"diskv/client"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
)

// probeTimeout limits the wait for one member's INFO.
const probeTimeout = 2 * time.Second

// member is the INFO of a member, or the error if it does not answer.
type member struct {
	address string
	err     error             // not nil: the member does not answer
	info    map[string]string // the fields of INFO
	place   health.Place      // after probe, that of a voter with the position of the address as its id

	asked, answered time.Time
}

// probe asks all members for INFO, in parallel.
func (a *app) probe(ctx context.Context, addrs []string) []member {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	out := make([]member, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			asked := time.Now()
			v, err := a.client.Ask(ctx, addr, "INFO")
			out[i] = member{address: addr, err: err, info: resp.InfoFields(v.Str), asked: asked, answered: time.Now()}
			out[i].place = health.Place{ID: i, Address: addr}
		})
	}
	asking.Wait()
	return out
}

// probeGiven probes the addresses of --addr. It asks again until ctx ends, if none answers and one is slow.
func (a *app) probeGiven(ctx context.Context) []member {
	answers := func(m member) bool { return m.err == nil }
	slow := func(m member) bool { return m.timedOut() }
	for {
		given := a.probe(ctx, a.addrs())
		if ctx.Err() != nil || slices.ContainsFunc(given, answers) || !slices.ContainsFunc(given, slow) {
			return given
		}
	}
}

// timedOut reports whether the probe has waited in vain. Unlike a refused connection, that does not show that the member is absent.
func (m *member) timedOut() bool { return m.err != nil && m.answered.Sub(m.asked) > probeTimeout/2 }

// mayRun reports whether the probe leaves it possible that a process serves the address.
func (m *member) mayRun() bool {
	_, refuses := errors.AsType[client.ErrorReply](m.err)
	return m.err == nil || refuses || m.timedOut() || health.CertificateFault(m.err) != ""
}

// failure returns the error of the probe without the address, for a line that has it already.
func (m *member) failure() string {
	if fault := health.CertificateFault(m.err); fault != "" {
		return "runs with a wrong certificate: " + fault
	}
	text := strings.TrimPrefix(m.err.Error(), m.address+": ")
	if op, ok := errors.AsType[*net.OpError](m.err); ok {
		text = strings.Replace(text, op.Error(), op.Err.Error(), 1)
	}
	return strings.TrimPrefix(text, "connect: ")
}

// number returns a numeric field, or 0 if it is missing.
func (m *member) number(field string) uint64 {
	n, _ := strconv.ParseUint(m.info[field], 10, 64) // other releases may lack the field
	return n
}

// micros returns a field in microseconds.
func (m *member) micros(field string) time.Duration {
	return time.Duration(m.number(field)) * time.Microsecond
}

func (m *member) ready() bool { return m.err == nil && m.info["ready"] == "1" }

// role returns the member's role in one word.
func (m *member) role() string {
	role := m.info["consensus_role"]
	switch {
	case m.err != nil && strings.Contains(m.err.Error(), "LOADING this member lost its disk"):
		role = "recovering" // it refuses every login
	case m.err != nil && (!m.place.Joining || !strings.Contains(m.err.Error(), "LOADING")):
		return "unreachable"
	}
	if m.place.Joining || m.place.Leaving && role != "leader" {
		return stateOfPlace(m.place)
	}
	return role
}

// leads reports whether m leads the group of another member. A member without a cluster id
// cannot tell its group from another one at the same addresses.
func (m *member) leads(other member) bool {
	return m.role() == "leader" && m.info["cluster_id"] == other.info["cluster_id"]
}

// noLeader returns the error of a command that has not found the leader of m's group.
func (m *member) noLeader() error {
	if leader := m.info["leader_address"]; leader != "" {
		return fmt.Errorf("the group of %s has no reachable leader: --addr must lead to member %s, which its group knows as %s", m.address, m.info["leader"], leader)
	}
	return fmt.Errorf("the group of %s has no reachable leader", m.address)
}

// attribute returns one value from a field of the form name=value,name=value.
func (m *member) attribute(field, name string) string {
	_, value, _ := strings.Cut(","+m.info[field], ","+name+"=")
	value, _, _ = strings.Cut(value, ",")
	return value
}

// assess lets package health decide on the members of a group. The result has them in the same order.
func assess(members []member) *health.Group {
	g := new(health.Group)
	for i := range members {
		g.Members = append(g.Members, members[i].observed())
	}
	g.Assess(health.Outside)
	return g
}

// observed describes the member to package health.
func (m *member) observed() *health.Member {
	seen := m.place.Member()
	seen.Address = m.address
	seen.Asked, seen.Answered = m.asked, m.answered
	if m.err == nil {
		seen.Facts = health.ReadInfo(m.info)
		return seen
	}
	seen.Why = m.failure()
	seen.Silent = m.timedOut()
	seen.Foreign = errors.Is(m.err, client.ErrOtherCluster)
	seen.CertificateFault = health.CertificateFault(m.err)
	if _, refuses := errors.AsType[client.ErrorReply](m.err); refuses || m.role() != "unreachable" {
		seen.Refusal = m.err.Error()
	}
	return seen
}

// readyCount returns the number of ready members.
func readyCount(members []member) int {
	n := 0
	for i := range members {
		if members[i].ready() {
			n++
		}
	}
	return n
}
