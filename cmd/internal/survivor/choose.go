// Package survivor finds the member whose data should begin a new group, after a majority has lost its disks.
//
// No number of a log tells that. The longest log may end with the stale entries of a deposed leader, where a shorter
// one has acknowledged writes. The highest ballot may belong to a leader that had only begun to repeat the entries of
// a longer log. And the commit index lags behind the acknowledged writes.
//
// So [Choose] decides each slot as a new leader would: a chosen value stays, and otherwise the highest ballot wins. The best
// survivor is the one whose log agrees with that result for the most slots.
package survivor

import (
	"errors"
	"fmt"

	"diskv/paxos"
)

// Choice is the best of some logs.
type Choice struct {
	Index int        // among the logs
	Slot  paxos.Slot // up to here, no other log contradicts it
}

// Choose returns the best log. It skips those that are unfit.
func Choose(all []Log) (Choice, error) {
	best := Choice{Index: -1}
	for i := range all {
		l := &all[i]
		if l.Unfit != "" {
			continue
		}
		next := Choice{Index: i, Slot: l.reach(all)}
		if best.Index < 0 {
			best = next
			continue
		}
		rival := &all[best.Index]
		if l.Cluster != rival.Cluster || l.Group != rival.Group {
			return best, fmt.Errorf("the survivors belong to different groups, %d of cluster %s and %d of cluster %s", rival.Group, rival.Cluster, l.Group, l.Cluster)
		}
		if next.Slot > best.Slot || next.Slot == best.Slot && l.Sound() && !rival.Sound() {
			best = next
		}
	}
	if best.Index < 0 {
		return best, errors.New("no member has its data")
	}
	return best, nil
}

// Doubt is the warning about a log that [Doubtful] names.
const Doubt = "has later slots; they are probably stale, but a snapshot has replaced the proof"

// Doubtful returns the index of a log that goes on after the choice, and has lost only to a value that nobody can compare any more.
func Doubtful(all []Log, best Choice) (int, bool) {
	for i := range all {
		l := &all[i]
		if _, longer := l.Tail[best.Slot+1]; !longer || l.Unfit != "" {
			continue
		}
		slot := l.reach(all) + 1
		if own, ok := l.Tail[slot]; ok && winner(all, slot, own) == unknown {
			return i, true
		}
	}
	return 0, false
}

// reach returns the last slot up to which no other log overrules l.
func (l *Log) reach(all []Log) paxos.Slot {
	for slot := l.Commit + 1; ; slot++ {
		own, ok := l.Tail[slot]
		if !ok || winner(all, slot, own) != own.Sum {
			return slot - 1
		}
	}
}

// unknown is the checksum of a chosen value that no log has any more. It equals no other.
const unknown = -1

// winner returns the checksum of the value that a new leader would put into a slot. best is one of the candidates.
func winner(all []Log, slot paxos.Slot, best Entry) int64 {
	var chosenBy *paxos.Ballot // at the latest
	for i := range all {
		l := &all[i]
		e, has := l.Tail[slot]
		switch {
		case l.Unfit != "":
		case has && slot <= l.Commit:
			return e.Sum
		case has && best.Ballot.Less(e.Ballot):
			best = e
		case slot <= l.Commit && (chosenBy == nil || l.Promised.Less(*chosenBy)):
			chosenBy = &l.Promised
		}
	}
	if chosenBy != nil && best.Ballot.Less(*chosenBy) {
		return unknown
	}
	return best.Sum
}
