package paxos_test

import (
	"fmt"
	"math/rand/v2"
	"time"

	"diskv/paxos"
)

// exampleMember is a core with the parts that its caller provides: a disk and a state machine.
type exampleMember struct {
	core *paxos.Core
	down bool

	// A real disk is a log, such as that of package wal. After a restart, RestoreEntry and RestoreHardState get its
	// records in order, before Start.
	entries   []paxos.Entry
	hardState paxos.HardState

	applied []string
}

// round passes the inputs to the core, does what the core asks for, and returns the messages to send.
func (m *exampleMember) round(now time.Duration, inbox []paxos.Envelope) (outbox []paxos.Envelope) {
	m.core.Tick(now)
	for _, e := range inbox {
		m.core.Step(e)
	}
	for _, e := range m.core.TakeCommitted() {
		if e.Kind == paxos.KindBatch { // the other kinds belong to the protocol
			m.applied = append(m.applied, string(e.Value))
		}
	}
	rd := m.core.Ready()
	outbox = append(outbox, rd.Messages...)

	// Votes may leave only after the fsync. A real caller goes on with further rounds meanwhile.
	m.entries = append(m.entries, rd.Entries...)
	m.hardState = rd.HardState
	outbox = append(outbox, rd.AfterSync...)
	m.core.Durable(rd.Sync)

	// This group keeps its whole log in memory. Otherwise rd.LogReads and rd.NeedSnapshot ask for what a lagging member lacks.
	return outbox
}

// exampleGroup is the network and the clock. A real network may lose, repeat and reorder messages.
type exampleGroup struct {
	members [3]exampleMember
	inboxes [3][]paxos.Envelope
	now     time.Duration
}

// run lets some virtual time pass.
func (g *exampleGroup) run(d time.Duration) {
	for end := g.now + d; g.now < end; g.now += 10 * time.Millisecond {
		for id := range g.members {
			inbox := g.inboxes[id]
			g.inboxes[id] = nil
			if g.members[id].down {
				continue
			}
			for _, e := range g.members[id].round(g.now, inbox) {
				g.inboxes[e.To] = append(g.inboxes[e.To], e)
			}
		}
	}
}

// propose gives a value to the leader, and returns that member. The value counts only when it is applied,
// because the leader may fail before.
func (g *exampleGroup) propose(value string) *exampleMember {
	for {
		for id := range g.members {
			m := &g.members[id]
			if m.down {
				continue
			}
			if _, leads := m.core.Propose(paxos.KindBatch, []byte(value)); leads {
				return m
			}
		}
		g.run(100 * time.Millisecond) // an election is under way
	}
}

// Three members choose a value, lose their leader, and choose another one.
func Example() {
	var g exampleGroup
	for id := range g.members {
		core := paxos.New(paxos.Config{
			Cluster: 1, Group: 1, ID: paxos.ReplicaID(id), Size: len(g.members),
			Incarnation: paxos.Incarnation{Nonce: uint64(id) + 1}, // a random number that stays with the disk
			Rand:        rand.New(rand.NewPCG(uint64(id), 0)),
		})
		core.Start(g.now)
		g.members[id].core = core
	}

	leader := g.propose("first")
	g.run(time.Second)
	leader.down = true
	g.propose("second")
	g.run(time.Second)

	fmt.Println("old leader:", leader.applied)
	for _, m := range g.members {
		if !m.down {
			fmt.Println("survivor:", m.applied)
		}
	}

	// Output:
	// old leader: [first]
	// survivor: [first second]
	// survivor: [first second]
}
