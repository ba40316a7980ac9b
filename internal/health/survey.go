package health

import (
	"slices"
)

// Survey finds the members of one group. An observer asks the addresses of [Survey.Unasked] until there are none, because each answer
// may name further members. It then describes each of [Survey.Places] as a [Member], and calls [Group.Assess].
type Survey struct {
	Group uint64
	// Listed has the addresses from a config or a flag. They lack ids and joining members, so they hold only until a member knows better.
	Listed []string
	// Own is the standing of a member from which the survey begins, or nil.
	Own *Standing
	// Cluster, unless it is empty, keeps the members of other clusters out.
	Cluster string

	asked  []string
	source *Standing // the best answer so far; nil: Listed holds
}

// Take notes the answer at an address, which is nil if there is none.
func (s *Survey) Take(address string, answer *Standing) {
	s.asked = append(s.asked, address)
	if answer == nil || answer.Group != s.Group || s.Cluster != "" && answer.Cluster != s.Cluster {
		return
	}
	at := slices.Index(s.Listed, address)
	contradicts := at >= 0 && len(answer.Places) > 0 && (answer.ID != at || len(answer.Places) != len(s.Listed))
	switch best := s.best(); {
	case answer.Membership > 0 && (best == nil || answer.Membership > best.Membership):
		s.source = answer
	case best != nil || !contradicts:
	case s.Own != nil:
		s.source = s.Own
	default:
		s.source = answer
	}
}

// best returns the standing that names the members, or nil if Listed does.
func (s *Survey) best() *Standing {
	own := s.Own
	if s.source != nil || own == nil {
		return s.source
	}
	joins := slices.ContainsFunc(own.Places, func(p Place) bool { return p.ID == own.ID && p.Joining }) // its group may not have reached it yet
	if own.Membership > 0 || joins || len(s.Listed) != len(own.Places) {
		return own
	}
	return nil
}

// Changed reports whether the members are not those with which the group has formed.
func (s *Survey) Changed() bool {
	best := s.best()
	return best != nil && (best.Membership > 0 || slices.ContainsFunc(best.Places, func(p Place) bool { return p.Joining }))
}

// Places returns the members, as far as the answers tell them.
func (s *Survey) Places() (all []Place) {
	if best := s.best(); best != nil {
		return slices.DeleteFunc(slices.Clone(best.Places), func(p Place) bool { return p.Address == "" })
	}
	for id, address := range s.Listed {
		all = append(all, Place{ID: id, Address: address})
	}
	return all
}

// Unasked returns the addresses of the members that have not been asked.
func (s *Survey) Unasked() (addresses []string) {
	for _, p := range s.Places() {
		if !slices.Contains(s.asked, p.Address) {
			addresses = append(addresses, p.Address)
		}
	}
	return addresses
}

// Member returns a member with the facts of its place.
func (p *Place) Member() *Member {
	return &Member{ID: p.ID, Address: p.Address, Joining: p.Joining, Leaving: p.Leaving, Drained: p.Drained}
}
