package undo

import (
	"cmp"
	"hash/maphash"
	"slices"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// A lost job may have found its way back without the undo: the application has pushed it again, or a script has moved it with
// two commands, which no transaction ties together. If it returns too, it runs twice. Equal bytes need not be the same job, so
// the undo does not leave it out. The plan counts each returning element that a write has added to a queue since its loss,
// unless the undo takes that write back before a worker has taken the element.

// addition is a write that has added elements to a list, a sorted set or a stream.
type addition struct {
	keyName
	at       instant
	selected bool
}

// instant orders the writes of different keys. Across groups it trusts their clocks.
type instant struct {
	time time.Time
	history.Position
}

func (i instant) compare(other instant) int {
	return cmp.Or(i.time.Compare(other.time), i.Compare(other.Position))
}

func (i instant) before(other instant) bool { return i.compare(other) < 0 }

func (e *event) instant() instant { return instant{e.Time, e.Position} }

// newJobs has the additions since the first selected write, by the hash of each element.
type newJobs struct {
	byElement map[uint64][]*addition
	matter    bool // a selected write has changed a key that may have jobs
}

// holdsJobs reports whether a value has a type of the usual job queues.
func holdsJobs(v kv.Value) bool {
	return v.Exists() && (v.Type() == kv.TypeList || v.Type() == kv.TypeZSet || v.Type() == kv.TypeStream)
}

// jobsOf returns hashes of some elements without their scores and IDs, which a job loses when it is added again.
func jobsOf(t kv.Type, elements []element) (hashes []uint64) {
	for _, words := range elements {
		switch {
		case t != kv.TypeStream:
			hashes = append(hashes, maphash.Bytes(contentSeed, words[len(words)-1]))
		case isStreamEntry(words):
			hashes = append(hashes, contentOf(words[2:]))
		}
	}
	return hashes
}

// jobsOnlyIn returns hashes of the jobs that one version of a key has, and another one lacks.
func jobsOnlyIn(v, other kv.Value) ([]uint64, error) {
	if !holdsJobs(v) {
		return nil, nil
	}
	d, err := history.Compare(history.Change{Before: v, After: other})
	if err != nil {
		return nil, err
	}
	hashes := jobsOf(v.Type(), slices.Collect(d.Before.Elements))
	if !d.Edited || v.Type() != kv.TypeZSet {
		return hashes, nil
	}
	rescored := jobsOf(v.Type(), slices.Collect(d.After.Elements))
	slices.Sort(rescored)
	return slices.DeleteFunc(hashes, func(hash uint64) bool { return hasHash(rescored, hash) }), nil
}

func hasHash(sorted []uint64, hash uint64) bool {
	_, found := slices.BinarySearch(sorted, hash)
	return found
}

// observe records the elements that a write of a client has added, in any key.
func (n *newJobs) observe(v *visit, selected bool) error {
	if !n.matter && !selected {
		return nil
	}
	for c := range v.Changes() {
		n.matter = n.matter || holdsJobs(c.Before)
		if !holdsJobs(c.After) || history.IsUndoHelper(c.Key) {
			continue
		}
		hashes, err := jobsOnlyIn(c.After, c.Before)
		if err != nil {
			return err
		}
		if len(hashes) == 0 {
			continue
		}
		added := &addition{keyName{c.DB, string(c.Key)}, instant{v.Time, v.Position}, selected}
		for _, hash := range hashes {
			n.byElement[hash] = append(n.byElement[hash], added)
		}
	}
	return nil
}

// placedJob is a job in a key.
type placedJob struct {
	keyName
	job uint64
}

// doubleFinder finds the returning elements that exist a second time.
type doubleFinder struct {
	plan   *plan
	former map[*entry][]uint64       // the sorted jobs of the former values, as far as they were needed
	own    map[placedJob][]*addition // to the keys of the plan, since their first selected writes
	moved  map[uint64][]*addition    // that last, in keys that did not have the job before
}

// newDoubleFinder sorts the additions once, because many keys may have equal elements.
func newDoubleFinder(p *plan) (*doubleFinder, error) {
	f := &doubleFinder{plan: p, former: map[*entry][]uint64{}, own: map[placedJob][]*addition{}, moved: map[uint64][]*addition{}}
	for e := range p.each {
		slices.Sort(e.popped)
	}
	for job, additions := range p.newJobs.byElement {
		for _, a := range additions {
			if err := f.add(a, job); err != nil {
				return nil, err
			}
		}
	}
	return f, nil
}

// add files an addition. A key that only gets what it had, as the feeds of two followers do, has taken no job from another one.
func (f *doubleFinder) add(a *addition, job uint64) error {
	e := f.plan.keys[a.db][a.name]
	if e == nil || a.at.before(e.first.instant()) {
		f.moved[job] = append(f.moved[job], a)
		return nil
	}
	placed := placedJob{a.keyName, job}
	f.own[placed] = append(f.own[placed], a)
	refills, err := f.had(e, job)
	if err != nil {
		return e.unreadable(err)
	}
	if !refills && (e.keepsAdditions() || hasHash(e.popped, job)) {
		f.moved[job] = append(f.moved[job], a)
	}
	return nil
}

// keepsAdditions reports whether the undo leaves a key what it has got since its first selected write.
func (e *entry) keepsAdditions() bool { return e.outcome == conflicts || e.merges || e.keepsGains }

// had reports whether the former value of a key has a job.
func (f *doubleFinder) had(e *entry, job uint64) (bool, error) {
	jobs, known := f.former[e]
	if known {
		return hasHash(jobs, job), nil
	}
	jobs, err := jobsOnlyIn(e.before, kv.Value{})
	slices.Sort(jobs)
	f.former[e] = jobs
	return hasHash(jobs, job), err
}

// doublesOf returns the writes that have added a job again, at most one for each of its copies that return to a key.
func (f *doubleFinder) doublesOf(e *entry, job uint64, copies int) (doubles []*addition, _ error) {
	own, lostAt := f.own[placedJob{e.name(), job}], e.first.instant()
	if len(own) > 0 && e.merges {
		original, err := f.had(e, job)
		if err != nil {
			return nil, err
		}
		if !original { // it has arrived between two losses
			lostAt = own[0].at
			own = own[1:]
		}
		doubles = slices.Clone(own[:min(len(own), copies)])
	}
	for _, a := range f.moved[job] {
		if len(doubles) == copies {
			break
		}
		if a.keyName != e.name() && (a.selected || !a.at.before(lostAt)) { // a careful script adds before it removes
			doubles = append(doubles, a)
		}
	}
	return doubles, nil
}

// returningJobs returns hashes of the jobs that a pending key gets back.
func (e *entry) returningJobs() ([]uint64, error) {
	switch {
	case e.deletes():
		return nil, nil
	case !e.merges:
		return jobsOnlyIn(e.before, e.now)
	case e.replaces > 0, e.lostType == kv.TypeHash, e.lostType == kv.TypeSet:
		return nil, nil
	}
	return jobsOf(e.lostType, e.lost.elements), nil
}

// doubles returns the writes that have added the returning jobs of a key again.
func (f *doubleFinder) doubles(e *entry) (all []*addition, _ error) {
	jobs, err := e.returningJobs()
	if err != nil {
		return nil, err
	}
	copies := map[uint64]int{}
	for _, job := range jobs {
		if len(f.plan.newJobs.byElement[job]) > 0 && !hasHash(e.popped, job) { // see notePopped
			copies[job]++
		}
	}
	for job, n := range copies {
		if n > 1 && e.lostType == kv.TypeStream { // only their IDs tell such events apart
			continue
		}
		doubles, err := f.doublesOf(e, job, n)
		if err != nil {
			return nil, err
		}
		all = append(all, doubles...)
	}
	return all, nil
}

// noteDoubles tells of the returning elements that a write has added again. The queues of BullMQ have notes of their own.
func (u *Undo) noteDoubles() error {
	const text = "it gets back %s that clients have also added to %s since, first in %v, so those may appear twice, or run again; " + adviceInto
	if len(u.plan.newJobs.byElement) == 0 {
		return nil
	}
	f, err := newDoubleFinder(u.plan)
	if err != nil {
		return err
	}
	for _, e := range u.pending {
		if e.warned || e.queue != nil {
			continue
		}
		doubles, err := f.doubles(e)
		if err != nil {
			return e.unreadable(err)
		}
		if len(doubles) == 0 {
			continue
		}
		first := slices.MinFunc(doubles, func(a, b *addition) int { return cmp.Or(a.at.compare(b.at), cmp.Compare(a.name, b.name)) })
		u.tally.find(e.risk(RunAgain, len(doubles), text, cli.Count(len(doubles), "element"), e.relativeName(first.keyName), first.at.Position))
	}
	clear(u.plan.newJobs.byElement)
	return nil
}

// relativeName names a key in a finding on this one.
func (e *entry) relativeName(key keyName) string {
	if key == e.name() {
		return "it"
	}
	return describeKey(key.db, key.name)
}
