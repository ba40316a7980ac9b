package fetch

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/state/cold"
	"diskv/paxos"
)

// Each member has its own files, so a value that has rotted here is sound elsewhere. The member asks all peers by the value's
// name, and trusts none of them: the copy must match its own checksum. A load asks once. Its user decides what follows a failure,
// because a query can wait for a newer state, and a command of the log cannot.
//
// A long read on an immutable view cannot run again, so it gets an error if all peers have changed its key. Each walk over the keys
// repairs only a few MiB, so a repair suits the loss of some files, but not that of most.

// Failure is the outcome of a load without a value. With neither Lost nor Newer, another attempt may succeed.
type Failure struct {
	Err   error      // a [*cold.DamageError]
	Lost  bool       // no voter can read the value
	Newer paxos.Slot // a peer has applied this slot, and no longer has the value; 0: none
	// Passing means that the disk has refused the read, and may yet give the value. With Lost, there is nobody else to wait for.
	Passing bool
}

// answers collects the replies without a value.
type answers struct {
	damaged, ahead paxos.Members
	newer          paxos.Slot
	behind         paxos.Members // have no value of that name, and no newer state
	askedByContent bool
}

// repairs is the part of a fetcher that deals with damage.
type repairs struct {
	asking  []*load // wait for peers, the oldest first
	lost    []lostValue
	missing []lostValue // every voter has answered without them, but those that are behind may yet get them
	outages outages
	warnAt  map[string]time.Duration

	FailedReads, Repaired int64 // totals
}

type lostValue struct {
	name cold.Name
	ref  cold.Ref
}

const (
	// maxLost bounds the lost values that a member remembers.
	maxLost = 256
	// warnInterval is the time between two equal warnings, because a lost file has thousands of values.
	warnInterval = time.Second
)

// repair looks for a copy after a failed read.
func (f *Fetcher) repair(l *load) {
	f.FailedReads++
	if own := f.machine.Find(l.fetch.Name); own != nil {
		if f.patch(l, own.Value) {
			return
		}
	}
	if f.Peers == 0 && (f.Learners == 0 || !cold.MayPass(l.fetch.Err)) {
		f.fail(l)
		return
	}
	f.warn("a value on disk is damaged: this member asks the others for a copy", l.fetch.Err)
	l.since = f.Now
	f.asking = append(f.asking, l)
	for id := range f.Peers.All() {
		f.out.Send(id, paxos.ValueRequest(l.fetch.Name))
	}
}

// Rescue repairs a value that the reader of a view could not read. It calls deliver once, with the value or with nil.
func (f *Fetcher) Rescue(v *cold.Fetch, deliver func(value []byte)) {
	f.run(&load{fetch: *v, deliver: deliver}) // any peer without the value counts as ahead, because a view cannot run again
}

func (f *Fetcher) continueRescue(l *load) {
	switch {
	case l.fetch.Value != nil:
		f.countSuccess(l)
		l.deliver(l.fetch.Value)
	case f.machine == nil:
		f.fail(l)
	default:
		f.repair(l)
	}
}

// patch begins to write a copy into the file. It returns false for a wrong copy.
func (f *Fetcher) patch(l *load, value []byte) bool {
	if !l.fetch.Matches(value) {
		return false
	}
	l.patch = bytes.Clone(value)
	f.run(l)
	return true
}

func (f *Fetcher) countSuccess(l *load) {
	f.lost = slices.DeleteFunc(f.lost, func(v lostValue) bool { return v.ref == l.fetch.Ref })
	f.forgetMissing(l.fetch.Ref)
	delete(f.outages, l.fetch.Ref)
	if l.failed != nil {
		f.warn("a damaged value could not be written back: replace the disk", l.failed)
	} else if l.patch != nil {
		f.Repaired++
	}
}

// fail ends a load with the answers that it has.
func (f *Fetcher) fail(l *load) {
	f.noteMissing(l)
	if l.deliver != nil {
		l.deliver(nil)
		return
	}
	ref := l.fetch.Ref
	failure := Failure{Err: l.fetch.Err, Lost: f.Peers&^l.answers.damaged == 0, Newer: l.answers.newer}
	failure.Passing = f.outages.note(f.Now, &l.fetch)
	if failure.Passing && f.Peers|f.Learners != 0 {
		failure.Lost = false
	}
	delete(f.loads, ref)
	for _, c := range l.claims {
		if c.failures == nil {
			c.failures = map[cold.Ref]Failure{}
		}
		c.failures[ref] = failure
		c.pending--
	}
	if failure.Passing {
		f.warn("the disk cannot read a value: this member tries again", failure.Err)
		return
	}
	if failure.Lost && len(f.lost) < maxLost && !f.IsLost(ref) {
		f.lost = append(f.lost, lostValue{l.fetch.Name, ref})
		f.warn("a value on disk is lost: delete or overwrite its key, or restore a backup", failure.Err)
	}
}

// noteMissing keeps the outcome of a failed load for the operator. No decision depends on it.
func (f *Fetcher) noteMissing(l *load) {
	f.forgetMissing(l.fetch.Ref)
	allLackIt := f.Peers&^(l.answers.damaged|l.answers.behind) == 0
	if allLackIt && !cold.MayPass(l.fetch.Err) && len(f.missing) < maxLost {
		f.missing = append(f.missing, lostValue{l.fetch.Name, l.fetch.Ref})
	}
}

func (f *Fetcher) forgetMissing(ref cold.Ref) {
	f.missing = slices.DeleteFunc(f.missing, func(v lostValue) bool { return v.ref == ref })
}

// MissingKeys returns the keys whose values no voter had at the last attempt.
func (f *Fetcher) MissingKeys() (keys []string) {
	for _, v := range f.missing {
		keys = append(keys, string(v.name.Key))
	}
	return keys
}

func (f *Fetcher) warn(text string, err error) {
	if f.Now < f.warnAt[text] {
		return
	}
	if f.warnAt == nil {
		f.warnAt = map[string]time.Duration{}
	}
	f.warnAt[text] = f.Now + warnInterval
	f.out.Warn(text, "error", err.Error())
}

// Tick ends the loads whose peers have not answered in time.
func (f *Fetcher) Tick() {
	f.outages.expire(f.Now)
	f.forgetSearches()
	for len(f.asking) > 0 && f.Now >= f.asking[0].since+f.Patience {
		f.fail(f.asking[0])
		f.asking[0] = nil
		f.asking = f.asking[1:]
	}
}

// OnReply takes the answer of a peer.
func (f *Fetcher) OnReply(from paxos.ReplicaID, m paxos.ValueReply) {
	i := slices.IndexFunc(f.asking, func(l *load) bool {
		asked := l.fetch.Slot == m.Slot || m.Slot == cold.AnySlot && l.answers.askedByContent
		return asked && l.fetch.Sum == m.Sum && bytes.Equal(l.fetch.Key, m.Key)
	})
	if i < 0 {
		return
	}
	l := f.asking[i]
	damage := l.fetch.Err // the patch takes the fetch away
	if patched := f.patch(l, m.Value); patched {
		f.asking = slices.Delete(f.asking, i, i+1)
		if m.Slot == cold.AnySlot {
			f.warn("a damaged value was renamed while a peer was away: this member takes that peer's value with the same length and checksum", damage)
		} else if fromSnapshot := m.Applied == 0; fromSnapshot {
			f.warn("this member needs a damaged value that the other members have changed or dropped: it takes the one in a peer's snapshot", damage)
		}
		return
	}
	a := &l.answers
	if m.Damaged || len(m.Value) > 0 {
		a.damaged = a.damaged.With(from)
	} else if m.Applied > l.applied {
		a.ahead = a.ahead.With(from)
		a.newer = max(a.newer, m.Applied)
	} else { // it may yet get the value
		a.behind = a.behind.With(from)
	}
	if f.Peers&^(a.damaged|a.ahead) == 0 {
		f.asking = slices.Delete(f.asking, i, i+1)
		f.fail(l)
		return
	}
	if f.Peers&^(a.damaged|a.behind) == 0 && !a.askedByContent {
		f.askByContent(l)
	}
}

// askByContent asks the peers that lag for the value under any name. A checksum alone is weak evidence, so that is the last resort:
// each voter has answered, and none has the value or a newer state.
func (f *Fetcher) askByContent(l *load) {
	l.answers.askedByContent = true
	question := paxos.ValueRequest(l.fetch.Name)
	question.Slot = cold.AnySlot
	for id := range l.answers.behind.All() {
		f.out.Send(id, question)
	}
}

// HasLost reports whether [Fetcher.IsLost] holds for any value.
func (f *Fetcher) HasLost() bool { return len(f.lost) > 0 }

// IsLost reports whether no voter could read a value at the last attempt.
func (f *Fetcher) IsLost(ref cold.Ref) bool {
	return slices.ContainsFunc(f.lost, func(v lostValue) bool { return v.ref == ref })
}

// ForgetChanged forgets the lost values whose keys have changed, or that a spill could read and move after all.
func (f *Fetcher) ForgetChanged() {
	f.lost = slices.DeleteFunc(f.lost, func(v lostValue) bool {
		found := f.machine.Find(v.name)
		return found == nil || found.Ref != v.ref
	})
}

// LostKeys returns the keys of the lost values.
func (f *Fetcher) LostKeys() (keys []string) {
	for _, v := range f.lost {
		keys = append(keys, string(v.name.Key))
	}
	return keys
}

// Databases returns the database of each key of [Fetcher.LostKeys], and of [Fetcher.MissingKeys].
func (f *Fetcher) Databases() (lost, missing []int) {
	for _, v := range f.lost {
		lost = append(lost, f.machine.Database(v.name))
	}
	for _, v := range f.missing {
		missing = append(missing, f.machine.Database(v.name))
	}
	return lost, missing
}
