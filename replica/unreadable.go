package replica

import (
	"fmt"
	"math"
	"time"

	"diskv/paxos"
)

// unreadable is the state of a member whose disk has failed to give its IDENTITY, its log or its snapshot at the start. That
// may be a bad sector, which only a copy from the group cures. It may also be an outage of the storage, and the disk may have
// one of the last two copies of a write. So the member changes no file and casts no vote. It asks whether the group can
// spare its disk, and then ends with an [*UnreadableError].
//
// It asks for a permit, like any member that gives up data (discard_permit.go). It cannot read its last vote, and a permit
// from an earlier process may be older than that. So it claims a vote in the slot of the first permit that it hears of.
// The leader ends that one, and the next one is later than all its votes.
//
// A group of two has no permits. There the member needs only its partner, which was in every quorum. The partner answers
// its hellos once it has verified its files, and neither lags nor copies; see [vouches].
type unreadable struct {
	cause   error           // nil: the disk was readable
	cluster paxos.ClusterID // 0: IDENTITY is unreadable, and no member has spoken yet

	sparedFrom time.Duration // the end of the least wait
	rereadAt   time.Duration
	helloAt    time.Duration
	searching  bool // for a value that a peer has lost; the next start would begin anew

	// With permits.
	discardPermit *discardPermit
	question      paxos.Standing
	askAt         time.Duration // of the next new question
	permitted     bool

	// In a group of two.
	answers [paxos.MaxReplicas]heardGenesis
	unfit   paxos.Members // by their last standings
}

// unknownNonce stands for the nonce in an unreadable IDENTITY. Any other one would tell the group that the disk is lost.
const unknownNonce = math.MaxUint64

// heardGenesis is a series of answers from a voter. A single one may be a late message of a disk that is lost by now.
type heardGenesis struct {
	since, until time.Duration
}

func (h heardGenesis) counts(now time.Duration) bool {
	return now >= h.since+answerSeries && now < h.until
}

const (
	// sparedAfter is the least wait. It lets a short outage pass, and the standings of all members arrive.
	sparedAfter = 3 * time.Second
	// rereadAfter is the wait in a group that cannot spare the disk. The first permit renews it.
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
	if id.Incarnation.Nonce == 0 {
		id.Incarnation.Nonce = unknownNonce
	}
	return id
}

// isUnreadable reports whether a hello comes from such a member. No other one echoes its own nonce.
func isUnreadable(e *paxos.Envelope, m paxos.FormHello) bool {
	return m.Recovering && m.Echo == e.Incarnation.Nonce
}

func (u *unreadable) active() bool { return u.cause != nil }

// vouches reports whether a voter may answer the hello of such a member, and so count as a holder of its data. own is its
// standing, and leaderCommit the highest commit index that it has heard of.
func vouches(own paxos.Standing, asking paxos.ReplicaID, core *paxos.Core, leaderCommit paxos.Slot) bool {
	if !own.Verified.Has(asking) {
		return false
	}
	if core.Role() == paxos.Leader {
		return holdsData(own) && core.MayChange() == nil // its commit index has passed the slots of earlier leaders
	}
	return holdsData(own) && core.Commit() >= leaderCommit
}

func (u *unreadable) start(now time.Duration) {
	u.sparedFrom = now + sparedAfter
	u.rereadAt = now + rereadAfter
}

// hear takes a message of another member.
func (u *unreadable) hear(now time.Duration, e *paxos.Envelope) {
	if u.cluster == 0 {
		u.cluster = e.Cluster
	}
	if e.Cluster == 0 || e.Cluster != u.cluster {
		return
	}
	switch m := e.Message.(type) {
	case paxos.FormGenesis:
		heard := &u.answers[e.From]
		if now >= heard.until {
			heard.since = now
		}
		heard.until = now + answerPause
	case paxos.Standing:
		u.unfit = u.unfit.Without(e.From)
		if !holdsData(m) || m.Copies.Applied < m.Kept {
			u.unfit = u.unfit.With(e.From)
		}
	case paxos.Permission:
		u.onPermission(now, m)
	}
}

func (u *unreadable) onPermission(now time.Duration, m paxos.Permission) {
	if !u.discardPermit.grants(m, discardLog, u.question.LastVote) {
		return
	}
	if u.question.LastVote == 0 {
		u.question.LastVote = m.Slot
		u.rereadAt = now + rereadAfter
		return
	}
	u.permitted = now >= u.sparedFrom // the leader answers again, if the quorum is still there
}

// spared reports whether the other voters can go on without this disk, and give it all data back.
func (u *unreadable) spared(now time.Duration, m *paxos.Membership, self paxos.ReplicaID) bool {
	if partner, ofTwo := m.Partner(self); ofTwo {
		return !u.unfit.Has(partner) && u.answers[partner].counts(now)
	}
	return u.permitted
}

// tick asks the other members. It returns an error when the wait is over.
func (u *unreadable) tick(now time.Duration, m *paxos.Membership, out *outbox) error {
	if now >= u.helloAt {
		u.helloAt = now + helloInterval
		u.ask(now, m, out)
	}
	spared := now >= u.sparedFrom && u.spared(now, m, out.self.Index)
	if !spared && (now < u.rereadAt || u.searching) {
		return nil
	}
	return &UnreadableError{Cause: u.cause, Spared: spared}
}

// ask sends a hello, and the question for a permit if the group has them. The hello also tells everybody the state of this disk.
func (u *unreadable) ask(now time.Duration, m *paxos.Membership, out *outbox) {
	self := out.self
	_, ofTwo := m.Partner(self.Index)
	usesPermit := !ofTwo && u.cluster != 0
	if usesPermit && now >= u.askAt {
		u.askAt = now + memberReportInterval
		u.question.Ask, u.question.WithVotes = u.discardPermit.ask(discardLog)
	}
	hello := paxos.FormHello{Size: uint8(self.Size), Service: self.Service, Recovering: true, Echo: self.Incarnation.Nonce}
	for id := range m.All().Without(self.Index).All() {
		out.sendAs(0, id, hello)
		if usesPermit {
			out.sendAs(u.cluster, id, u.question)
		}
	}
}

// why returns the reason why the member is not ready.
func (u *unreadable) why() string {
	return fmt.Sprintf("this member cannot read its disk (%v): it keeps its files and reads them again, until the others can give it all data back", u.cause)
}
