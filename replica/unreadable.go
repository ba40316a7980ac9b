package replica

import (
	"fmt"
	"time"

	"diskv/paxos"
)

// unreadable is the state of a member whose disk has failed to give its log or its snapshot at the start. That may be
// a bad sector, which only a copy from the group cures. It may also be an outage of the storage of all members, and if
// each one then gave its disk up, the group would end. So the member changes no file and casts no vote. It asks
// the others with hellos, which only a voter with a loaded log answers, and then ends with an [*UnreadableError].
//
// The group can spare the disk if a quorum of all voters without it answers. Of several such members, the last
// to begin has thus heard a quorum that includes none of them. One of two needs only its partner, which was in every quorum.
type unreadable struct {
	cause   error // nil: the disk was readable
	since   time.Duration
	helloAt time.Duration
	answers [paxos.MaxReplicas]heardGenesis
	unsound paxos.Members // by their last standings
}

// heardGenesis is a series of answers from a voter. A single one may be a late message of a disk that is lost by now.
type heardGenesis struct {
	since, until time.Duration
	led          bool // by the last one
}

func (h heardGenesis) counts(now time.Duration) bool {
	return now >= h.since+answerSeries && now < h.until
}

const (
	// sparedAfter is the least wait. It lets a short outage pass, and the standings of all members arrive.
	sparedAfter = 3 * time.Second
	// rereadAfter is the wait in a group that cannot spare the disk.
	rereadAfter = 5 * time.Second
	// A series of answers counts when it has lasted for answerSeries, and ends with a pause of answerPause.
	answerSeries, answerPause = 2 * time.Second, 500 * time.Millisecond
)

// UnreadableError ends a replica with [Config.Unreadable], or one with damaged files and no state to heal them from. The driver reads the disk again.
type UnreadableError struct {
	Cause error
	// Spared means that the disk counts as lost if that fails too. Otherwise the member asks again.
	Spared bool
}

// Error describes the failed read.
func (e *UnreadableError) Error() string { return "unreadable disk: " + e.Cause.Error() }

// withoutData returns the identity of a member that has no log for the moment. It never reaches the disk.
func (id Identity) withoutData() Identity {
	id.Phase = PhaseRecovering
	id.LogID = 0
	return id
}

// isUnreadable reports whether a hello comes from such a member. No other one echoes its own nonce.
func isUnreadable(e *paxos.Envelope, m paxos.FormHello) bool {
	return m.Recovering && m.Echo == e.Incarnation.Nonce
}

func (u *unreadable) active() bool { return u.cause != nil }

// hear takes a message of the member's own cluster.
func (u *unreadable) hear(now time.Duration, e *paxos.Envelope) {
	switch m := e.Message.(type) {
	case paxos.FormGenesis:
		heard := &u.answers[e.From]
		if now >= heard.until {
			heard.since = now
		}
		heard.until = now + answerPause
		heard.led = m.Led
	case paxos.Standing:
		u.unsound = u.unsound.Without(e.From)
		if !m.Sound || m.Stalled {
			u.unsound = u.unsound.With(e.From)
		}
	}
}

// spared reports whether the other voters can go on without this disk, and give it all data back.
func (u *unreadable) spared(now time.Duration, m *paxos.Membership, self paxos.ReplicaID) bool {
	sound := m.Voters.Without(self) &^ u.unsound
	answering := sound.Where(func(id paxos.ReplicaID) bool { return u.answers[id].counts(now) })
	if partner, ofTwo := m.Partner(self); ofTwo {
		return answering.Has(partner)
	}
	led := answering.Where(func(id paxos.ReplicaID) bool { return u.answers[id].led })
	return m.Leaving == 0 && m.Voters.Majority(led)
}

// tick asks the other members. It returns an error when the wait is over.
func (u *unreadable) tick(now time.Duration, m *paxos.Membership, out *outbox) error {
	self := out.self
	if now >= u.helloAt {
		u.helloAt = now + helloInterval
		hello := paxos.FormHello{Size: uint8(self.Size), Service: self.Service, Recovering: true, Echo: self.Incarnation.Nonce}
		for id := range m.All().Without(self.Index).All() {
			out.sendAs(0, id, hello)
		}
	}
	spared := now >= u.since+sparedAfter && u.spared(now, m, self.Index)
	if !spared && now < u.since+rereadAfter {
		return nil
	}
	return &UnreadableError{Cause: u.cause, Spared: spared}
}

// why returns the reason why the member is not ready.
func (u *unreadable) why() string {
	return fmt.Sprintf("this member cannot read its disk (%v): it keeps its files and reads them again, until the others can give it all data back", u.cause)
}
