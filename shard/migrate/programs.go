package migrate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/shard"
)

// supplier is another group whose changes of one topic this group copies.
type supplier struct {
	shard.Group
	topic *Topic
	ask   ask

	incarnation, version uint64 // this group has the supplier's changes up to here
	page                 *page  // received and not merged yet; nil: none
	fault                string // see Mover.Problem

	// The questions have numbers, so that a catch-up can wait for one that follows its start.
	asked    uint64
	complete uint64 // the last question after which nothing was missing
	failed   uint64 // the last question whose repetition is unlikely to help soon
}

// page is an answer to READ.
type page struct {
	kv.ProgramChanges
	incarnation uint64
	proposeAt   time.Duration
}

// catchUp is a call of [Mover.CatchUpOn] that waits for one supplier.
type catchUp struct {
	from  *supplier
	after uint64 // number of the last question before the call
	until time.Duration
	done  func(complete bool)
}

const (
	// programsInterval is the time between two questions to a supplier. They only repair
	// missed catch-ups.
	programsInterval = time.Second
	// programsPatience is the time that a catch-up waits for a supplier without progress. It
	// covers most elections.
	programsPatience = 1500 * time.Millisecond
)

// SharePrograms gives the mover the group's store before a step. With it, the mover copies
// the changes of each [Topic] from the other groups.
func (m *Mover) SharePrograms(store *kv.Store) { m.programs = store }

func (m *Mover) sharing() bool { return m.programs != nil && m.programs.SharesPrograms() }

// Peers returns the other groups that may serve shards, as far as a group knows: those of its
// config and of its migrations.
func Peers(h *kv.Migration) (peers []shard.Group) {
	add := func(g shard.Group) {
		if g.ID != h.Group && len(g.Servers) > 0 && !slices.ContainsFunc(peers, func(p shard.Group) bool { return p.ID == g.ID }) {
			peers = append(peers, g)
		}
	}
	if h.Config != nil {
		for _, g := range h.Config.Groups {
			add(g)
		}
	}
	for _, in := range h.Incoming {
		add(in.From)
	}
	for _, d := range h.Outgoing {
		add(d.To)
	}
	return peers
}

// CatchUpOn copies all changes of shared topics that some groups have at the time of the call. A
// later step calls done, unless there is nothing to wait for. complete is false if a group
// has not answered in time, or if this member does not lead.
func (m *Mover) CatchUpOn(topics []*Topic, from []shard.Group, done func(complete bool)) {
	suppliers := m.suppliersOf(topics, from)
	left, all := len(suppliers), true
	if left == 0 {
		done(true)
	}
	for _, s := range suppliers {
		m.repeatAfter(&s.ask, 0)
		m.catchUps = append(m.catchUps, &catchUp{from: s, after: s.asked, done: func(complete bool) {
			left--
			all = all && complete
			if left == 0 {
				done(all)
			}
		}})
	}
}

// suppliersOf returns the supplier for each topic of each group, and adds those that are missing.
func (m *Mover) suppliersOf(topics []*Topic, groups []shard.Group) (found []*supplier) {
	for _, g := range groups {
		for _, t := range topics {
			i, ok := slices.BinarySearchFunc(m.suppliers, g.ID, func(s *supplier, id shard.GroupID) int {
				return cmp.Or(cmp.Compare(s.ID, id), cmp.Compare(s.topic.Command, t.Command))
			})
			if !ok {
				m.suppliers = slices.Insert(m.suppliers, i, &supplier{topic: t})
			}
			m.suppliers[i].Group = g
			found = append(found, m.suppliers[i])
		}
	}
	return found
}

// abandonCatchUps ends all catch-ups without success.
func (m *Mover) abandonCatchUps() {
	for _, c := range m.catchUps {
		c.done(false)
	}
	m.catchUps = nil
}

// stepPrograms follows each peer, and each other group for which a catch-up waits.
func (m *Mover) stepPrograms() {
	if !m.sharing() {
		m.abandonCatchUps()
		return
	}
	wanted := make(map[*supplier]bool)
	for _, s := range m.suppliersOf(SharedTopics(m.programs), Peers(&m.state)) {
		wanted[s] = false
	}
	for _, s := range m.suppliers {
		m.merge(s)
	}
	m.catchUps = slices.DeleteFunc(m.catchUps, func(c *catchUp) bool {
		c.until = cmp.Or(c.until, m.now+programsPatience)
		complete := c.from.complete > c.after
		if !complete && c.from.failed <= c.after && m.now < c.until {
			wanted[c.from] = true
			return false
		}
		c.done(complete)
		return true
	})
	m.suppliers = slices.DeleteFunc(m.suppliers, func(s *supplier) bool {
		urgent, needed := wanted[s]
		switch {
		case !needed:
			m.forget(&s.ask)
			return true
		case urgent:
			s.ask.at = min(s.ask.at, m.now+s.ask.delay)
		}
		if s.page == nil && m.due(&s.ask) {
			m.readChanges(s)
		}
		return false
	})
}

// readChanges asks a supplier for its next changes.
func (m *Mover) readChanges(s *supplier) {
	s.asked++
	m.send(&s.ask, m.addressesOf(s.Group), func(v resp.Value, err error) {
		if err == nil && len(v.Elems) == 4 {
			e := v.Elems
			s.page = &page{incarnation: uint64(e[0].Int), ProgramChanges: kv.ProgramChanges{Last: uint64(e[1].Int), More: e[2].Int != 0, Encoded: e[3].Str}}
			return
		}
		if code := verdict.CodeOf(err); code == "" || code == "ERR" { // no member answers, or the group shares nothing
			s.failed = s.asked
			m.repeatAfter(&s.ask, programsInterval)
			return
		}
		m.backOff(&s.ask, pullBackoffMin, pullBackoffMax)
	}, word(s.topic.Command), word("READ"), number(s.ID), number(m.state.Config.Lineage), number(s.incarnation), number(s.version))
}

// merge proposes the changes of a supplier's page until the group has them all.
func (m *Mover) merge(s *supplier) {
	p := s.page
	if p == nil {
		return
	}
	command, err := s.topic.merge(m.programs, p.Encoded)
	if err != nil {
		s.fault = fmt.Sprintf("the %s of group %d cannot be copied (%v): run diskvlog verify on its members, and stop a faulty one", s.topic.Noun, s.ID, err)
		s.page, s.failed = nil, s.asked
		m.repeatAfter(&s.ask, programsInterval)
		return
	}
	if command != nil {
		if m.now >= p.proposeAt {
			m.propose(command)
			p.proposeAt = m.now + effectTimeout
		}
		return
	}
	s.incarnation = p.incarnation
	s.version = p.Last
	s.page = nil
	s.fault = ""
	if !p.More {
		s.complete = s.asked
		m.repeatAfter(&s.ask, programsInterval)
		return
	}
	m.repeatAfter(&s.ask, 0)
	for _, c := range m.catchUps {
		if c.from == s {
			c.until = m.now + programsPatience
		}
	}
}

// faultySupplier describes a group that sends malformed changes, or returns "".
func (m *Mover) faultySupplier() (fault string) {
	for _, s := range m.suppliers {
		fault = cmp.Or(fault, s.fault)
	}
	return fault
}
