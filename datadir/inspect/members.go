package inspect

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/datadir"
	"diskv/paxos"
)

// Membership describes the members of a group that has changed.
type Membership struct {
	Number  uint64   `json:"number"` // of the last change
	Members []Member `json:"members"`
}

// Member describes one place of a Membership.
type Member struct {
	ID       uint8  `json:"id"`
	Address  string `json:"address"`
	State    string `json:"state"` // voter, joining or leaving
	Since    uint64 `json:"since"` // number of the change that gave it the place; 0 for a founder
	Priority uint8  `json:"priority,omitempty"`
	Drained  bool   `json:"drained,omitempty"`
}

// membershipOf returns nil for a group that has never changed.
func membershipOf(m *paxos.Membership) *Membership {
	if m == nil || m.Number == 0 {
		return nil
	}
	out := &Membership{Number: m.Number}
	for id := range m.All().All() {
		p, state := m.Places[id], "voter"
		if m.Joining.Has(id) {
			state = "joining"
		} else if m.Leaving.Has(id) {
			state = "leaving"
		}
		out.Members = append(out.Members, Member{uint8(id), p.Address, state, p.Since, p.Priority, p.Drained})
	}
	return out
}

func (m *Membership) String() string {
	var all []string
	for _, member := range m.Members {
		all = append(all, member.String())
	}
	return fmt.Sprintf("membership %d: %s", m.Number, strings.Join(all, ", "))
}

func (m Member) String() string {
	text := fmt.Sprintf("%d at %q", m.ID, m.Address)
	if m.State != "voter" {
		text += " " + m.State
	}
	if m.Priority != 0 {
		text += fmt.Sprint(" priority ", m.Priority)
	}
	if m.Drained {
		text += " drained"
	}
	return text
}

// changes has the changes of members in a log, by slot.
type changes map[paxos.Slot]*paxos.Change

// take notes an accepted entry, which replaces an earlier one in its slot. It skips an invalid change.
func (cs changes) take(e *paxos.Entry) {
	delete(cs, e.Slot)
	if e.Kind != paxos.KindChange {
		return
	}
	if ch, err := paxos.DecodeChange(e.Value); err == nil {
		cs[e.Slot] = &ch
	}
}

// follow returns the membership at a slot. m is that of a snapshot, and nil before the first change.
func (cs changes) follow(m *paxos.Membership, upTo paxos.Slot) *paxos.Membership {
	for _, slot := range slices.Sorted(maps.Keys(cs)) {
		if slot <= upTo {
			m = datadir.AfterChange(m, cs[slot]) // the number excludes those within the snapshot
		}
	}
	return m
}
