package main

import (
	"cmp"
	"context"
	"slices"

	"diskv/internal/health"
)

// The states of a place in JSON. Only voters count.
const (
	placeVoter   = "voter"
	placeJoining = "joining"
	placeLeaving = "leaving"
)

func stateOfPlace(p health.Place) string {
	switch {
	case p.Joining:
		return placeJoining
	case p.Leaving:
		return placeLeaving
	}
	return placeVoter
}

// standing returns what the member says about its group, or nil without an answer. For itself it has the address at which
// diskvctl has reached it.
func (m *member) standing() *health.Standing {
	if m.err != nil {
		return nil
	}
	s := health.ReadStanding(m.info)
	for i := range s.Places {
		if s.Places[i].ID == s.ID {
			s.Places[i].Address = m.address
		}
	}
	return &s
}

// places returns all members of the group, as this member knows them.
func (m *member) places() []health.Place { return (&health.Survey{Own: m.standing()}).Places() }

// peers returns the addresses of the voters, in the order of their ids.
func (m *member) peers() (addrs []string) {
	for _, p := range m.places() {
		if stateOfPlace(p) == placeVoter {
			addrs = append(addrs, p.Address)
		}
	}
	return addrs
}

// probeGroup asks all members of m's group for INFO, m again too.
func (a *app) probeGroup(ctx context.Context, m member) []member {
	return a.survey(ctx, &health.Survey{Group: m.number("group"), Own: m.standing()})
}

// probeListed is probeGroup for addresses from a config or a flag.
func (a *app) probeListed(ctx context.Context, group uint64, addrs []string) []member {
	return a.survey(ctx, &health.Survey{Group: group, Listed: addrs})
}

func (a *app) survey(ctx context.Context, s *health.Survey) (members []member) {
	answers := make(map[string]member)
	for addrs := s.Unasked(); len(addrs) > 0; addrs = s.Unasked() {
		for _, m := range a.probe(ctx, addrs) {
			answers[m.address] = m
			s.Take(m.address, m.standing())
		}
	}
	for _, place := range s.Places() {
		m := answers[place.Address]
		m.place = place
		members = append(members, m)
	}
	return members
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
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool { return stateOfPlace(m.place) != placeVoter })
}
