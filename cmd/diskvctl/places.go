package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"diskv/internal/health"
	"diskv/paxos"
)

// place is the part of a member in its group. The ids of a group may have holes.
type place struct {
	id       int
	address  string
	state    string // one of those below
	priority int
	drained  bool
	isNew    bool      // its machine has yet to vote for the first time
	lostAt   time.Time // of a lost disk within the last day, or zero
}

// The states of a place. Only voters count.
const (
	placeVoter   = "voter"
	placeJoining = "joining"
	placeLeaving = "leaving"
)

// places returns all members of the group, as this member knows them. For itself it has the
// address at which diskvctl has reached it.
func (m *member) places() (all []place) {
	for id := range paxos.MaxReplicas {
		field := fmt.Sprint("place", id)
		p := place{
			id: id, address: m.attribute(field, "address"), state: m.attribute(field, "state"), priority: int(m.count(field, "priority")),
			drained: m.attribute(field, "drained") == "1", isNew: m.attribute(field, "new") == "1",
		}
		if at := m.count(field, "disk_lost_at"); at > 0 {
			p.lostAt = time.Unix(at, 0)
		}
		if m.info["membership"] == "" && uint64(id) < m.number("members") { // release 0.1
			p.address, p.state = m.attribute(fmt.Sprint("peer", id), "address"), placeVoter
		}
		if uint64(id) == m.number("member") {
			p.address = m.address
		}
		if p.state != "" && p.address != "" {
			all = append(all, p)
		}
	}
	return all
}

// count is [member.attribute] for a number. It returns 0 if that is missing.
func (m *member) count(field, name string) int64 {
	n, _ := strconv.ParseInt(m.attribute(field, name), 10, 64)
	return n
}

// peers returns the addresses of the voters, in the order of their ids.
func (m *member) peers() (addrs []string) {
	for _, p := range m.places() {
		if p.state == placeVoter {
			addrs = append(addrs, p.address)
		}
	}
	return addrs
}

// probeGroup asks all members of m's group for INFO. If one of them knows a later change of the
// members, that one decides who they are.
func (a *app) probeGroup(ctx context.Context, m member) []member {
	places := m.places()
	addrs := make([]string, len(places))
	for i, p := range places {
		addrs[i] = p.address
	}
	members := a.probe(ctx, addrs)
	if later, found := latest(members, m.number("group")); found && later.number("membership") > m.number("membership") {
		return a.probeGroup(ctx, later)
	}
	for i := range members {
		members[i].place = places[i]
	}
	return members
}

// probeListed is probeGroup for addresses from a config or a flag. These lack ids and joining
// members, so they suffice only until the first change of the members.
func (a *app) probeListed(ctx context.Context, group uint64, addrs []string) []member {
	members := a.probe(ctx, addrs)
	if m, found := latest(members, group); found && m.number("membership") > 0 {
		return a.probeGroup(ctx, m)
	}
	return members
}

// placeAt returns the place of a member as another one knows it.
func (m *member) placeAt(other *member) place {
	for _, p := range other.places() {
		if p.id == m.place.id {
			return p
		}
	}
	return place{}
}

// latest returns the answering member of a group that knows the latest change of its members.
func latest(members []member, group uint64) (m member, found bool) {
	members = slices.DeleteFunc(slices.Clone(members), func(m member) bool { return m.err != nil || m.number("group") != group })
	if len(members) == 0 {
		return m, false
	}
	return slices.MaxFunc(members, func(a, b member) int { return cmp.Compare(a.number("membership"), b.number("membership")) }), true
}

// voters returns the members that count.
func voters(members []member) []member {
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool { return m.place.state != placeVoter })
}

// catchUpOf describes the progress of a member that copies the data, as its leader sees it.
// It is empty if no leader hears the member.
func catchUpOf(members []member, id int) string {
	for _, l := range members {
		field := fmt.Sprint("member", id)
		if l.role() != "leader" || l.attribute(field, "held") == "" || l.silence(id) > maxSilence {
			continue
		}
		if size := l.count(field, "snapshot_bytes"); size > 0 {
			return health.Copy{Bytes: l.count(field, "snapshot_sent"), Total: size, Throughput: l.count(field, "snapshot_bytes_per_second")}.String()
		}
		return fmt.Sprintf("copies the log: slot %d of %d", l.count(field, "held"), l.number("slot_last"))
	}
	return ""
}
