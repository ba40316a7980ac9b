package replica

import (
	"time"

	"diskv/paxos"
)

// verification lets a member prove that it holds the data which another one wants to give up.
//
// A member knows only of damage in bytes that it has read. If the holders had a flipped bit that nobody has read, the member
// that asks could delete the last intact copy. So the first question of a member starts a scrub at each of the others, and they
// count as its holders only afterwards. They repair what they find while that member still has its files.
//
// The scrub belongs to a series of questions, and not to a permit. A member with an unreadable disk needs a new permit after each
// of its starts, which follow each other faster than a scrub ends. And a group of two has no permits.
type verification struct {
	out *outbox
	of  [paxos.MaxReplicas]questionSeries

	requested uint64 // number of the last Output.Verify
	done      uint64 // of the last one for which a scrub has read all files
	values    bool   // no needed value file is damaged
}

// questionSeries describes the questions of a member since it last had no need to give up data.
type questionSeries struct {
	request  uint64        // of its scrub; 0: the member does not ask
	ownFiles bool          // not only a quarantine
	askedAt  time.Duration // of the last question
}

// seriesPause is the silence that ends a series. It outlasts a start that reads a large snapshot up to a bad sector.
const seriesPause = time.Hour

func (s *questionSeries) lasts(now time.Duration) bool {
	return s.request != 0 && now < s.askedAt+seriesPause
}

// asked takes a question, and requests a scrub for the first of a series. A scrub for a quarantine does not serve for a log or for values.
func (v *verification) asked(now time.Duration, from paxos.ReplicaID, ownFiles bool) {
	s := &v.of[from]
	if !s.lasts(now) || ownFiles && !s.ownFiles {
		v.requested++
		v.out.Verify = v.requested
		v.out.event("a member asks to give up data: this member verifies its files first", "peer", from)
		*s = questionSeries{request: v.requested, ownFiles: ownFiles}
	}
	s.askedAt = now
}

// end ends the series of a member.
func (v *verification) end(from paxos.ReplicaID) { v.of[from] = questionSeries{} }

// hear takes a standing. A series lasts through the recovery of its member, so that one scrub serves for its log and its quarantine.
func (v *verification) hear(now time.Duration, from paxos.ReplicaID, m paxos.Standing) {
	ownFiles := m.WithVotes || m.ForValues
	switch {
	case ownFiles && from == v.out.self.Index: // these files are about to go
	case m.Ask != 0 || m.ForValues:
		v.asked(now, from, ownFiles)
	case m.Sound && m.LastVote != 0:
		v.end(from)
	}
}

// logFor returns the members for which this one has verified its log and its snapshot file.
func (v *verification) logFor(now time.Duration) (members paxos.Members) {
	for id := range paxos.ReplicaID(paxos.MaxReplicas) {
		if s := &v.of[id]; s.lasts(now) && s.request <= v.done {
			members = members.With(id)
		}
	}
	return members
}

// allFor returns the members for which it has verified its values too.
func (v *verification) allFor(now time.Duration) paxos.Members {
	if !v.values {
		return 0
	}
	return v.logFor(now)
}

// FilesVerified answers [Output.Verify]. A scrub that began after that request has read all files, and the log and the snapshot
// file are sound. values means that no value file which a restart needs is damaged now. The driver repeats the call when that changes.
func (r *Replica) FilesVerified(request uint64, values bool) {
	r.verification.done = request
	r.verification.values = values
}
