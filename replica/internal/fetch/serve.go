package fetch

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/cold"
	"diskv/paxos"
)

// A member gives its peers each value that it has, whatever its own condition. Otherwise two members with different damage would
// wait for each other. It looks in its state first, and then in its snapshots: for a key that has changed since, or if it has no state.

// serving is the part of a fetcher that answers the peers.
type serving struct {
	servingBytes [paxos.MaxReplicas]int // being read from the state's files, for each peer

	helpsUntil time.Duration // see HelpsPeer

	saved      cold.Search // of the last machine; nil: there is none
	searching  *search     // nil: none
	unsearched []question  // wait for the next search
	absent     map[nameKey]bool
	absentEnd  time.Duration // of the entries in absent, because a read may have failed
}

// question is the request of a peer.
type question struct {
	from paxos.ReplicaID
	name cold.Name
}

// nameKey is a [cold.Name] for a map.
type nameKey struct {
	key  string
	slot uint64
	sum  uint32
}

func keyOf(n cold.Name) nameKey { return nameKey{string(n.Key), n.Slot, n.Sum} }

const (
	// A member remembers so many names that its snapshots lack, for this time. A peer repeats its question until it has a copy of the state.
	maxAbsent, absentTime = 4096, time.Minute
	// helpTime is the time after a value for which its receiver may ask for more.
	helpTime = 10 * time.Second
	// maxUnsearched bounds the questions that wait, beside their bytes.
	maxUnsearched = 4096
)

// search is one pass over the snapshots. It takes as long as they are large, so it never counts as a hung read.
type search struct {
	saved     cold.Search
	questions []question
	values    [][]byte
}

// Work implements [cold.Job].
func (s *search) Work() {
	names := make([]cold.Name, len(s.questions))
	for i, q := range s.questions {
		names[i] = q.name
	}
	s.values = s.saved(names)
}

// OnRequest answers the question of a peer. Without free memory for the value it stays silent, and the peer asks again.
func (f *Fetcher) OnRequest(from paxos.ReplicaID, m paxos.ValueRequest) {
	if f.servingBytes[from] >= Window {
		return
	}
	q := question{from, cold.Name(m)}
	var found *cold.Fetch
	if f.machine != nil {
		found = f.machine.Find(q.name)
	}
	switch {
	case found != nil:
		f.serve(from, found)
	case f.mayHaveSaved(q.name):
		f.queueSearch(q)
	default:
		f.answerWithout(q)
	}
}

// HelpsPeer reports whether a peer has recently got a value from this member.
func (f *Fetcher) HelpsPeer() bool { return f.Now < f.helpsUntil }

// serve sends a value of the state.
func (f *Fetcher) serve(to paxos.ReplicaID, found *cold.Fetch) {
	l := &load{fetch: *found, asker: paxos.Only(to)}
	f.servingBytes[to] += Cost(found)
	if found.Value == nil {
		f.run(l)
		return
	}
	l.fetch.Value = bytes.Clone(found.Value) // a command may edit it before the message leaves
	f.answer(l)
}

func (f *Fetcher) answer(l *load) {
	v := &l.fetch
	for id := range l.asker.All() {
		f.servingBytes[id] -= Cost(v)
	}
	if v.Value != nil {
		delete(f.outages, v.Ref)
		f.helpsUntil = f.Now + helpTime
	} else if passing := f.outages.note(f.Now, v); passing {
		return
	}
	for id := range l.asker.All() {
		f.out.Send(id, paxos.ValueReply{ValueRequest: paxos.ValueRequest(v.Name), Applied: f.Applied, Damaged: v.Value == nil, Value: v.Value})
	}
}

// answerWithout tells a peer that this member lacks a value. It says nothing during the load of a state, which may have it.
func (f *Fetcher) answerWithout(q question) {
	reply := paxos.ValueReply{ValueRequest: paxos.ValueRequest(q.name)}
	switch {
	case f.Abandoned:
		reply.Damaged = true
	case f.machine == nil:
		return
	default:
		reply.Applied = f.offered()
	}
	f.out.Send(q.from, reply)
}

// offered returns the slot for whose state a peer may give up its own. A member that is stuck offers none. It may need
// a value that only the older state of that peer has.
func (f *Fetcher) offered() paxos.Slot {
	if f.Stuck {
		return 0
	}
	return f.Applied
}

func (f *Fetcher) mayHaveSaved(n cold.Name) bool {
	knownAbsent := f.Now < f.absentEnd && f.absent[keyOf(n)]
	return f.saved != nil && n.Slot <= uint64(f.Applied) && n.Length <= cold.MaxValue && !knownAbsent
}

// queueSearch adds a question to the next search, unless it is a repetition or the queue is full.
func (f *Fetcher) queueSearch(q question) {
	same := func(other question) bool {
		return other.from == q.from && other.name.Sum == q.name.Sum && other.name.Slot == q.name.Slot && bytes.Equal(other.name.Key, q.name.Key)
	}
	if f.searching != nil && slices.ContainsFunc(f.searching.questions, same) {
		return
	}
	size := 0
	for _, other := range f.unsearched {
		size += int(other.name.Length) + loadBytes
	}
	if size >= Window || len(f.unsearched) >= maxUnsearched || slices.ContainsFunc(f.unsearched, same) {
		return
	}
	q.name.Key = bytes.Clone(q.name.Key)
	f.unsearched = append(f.unsearched, q)
	f.beginSearch()
}

func (f *Fetcher) beginSearch() {
	if f.searching != nil || len(f.unsearched) == 0 {
		return
	}
	f.searching = &search{saved: f.saved, questions: f.unsearched}
	f.unsearched = nil
	f.out.Run(f.searching)
}

// endSearch answers the questions of a search, and begins the next one.
func (f *Fetcher) endSearch(s *search) {
	if f.Now >= f.absentEnd || len(f.absent) >= maxAbsent {
		f.absent = map[nameKey]bool{}
		f.absentEnd = f.Now + absentTime
	}
	for i, q := range s.questions {
		if s.values[i] == nil {
			f.absent[keyOf(q.name)] = true
			f.answerWithout(q)
			continue
		}
		f.helpsUntil = f.Now + helpTime
		f.out.Send(q.from, paxos.ValueReply{ValueRequest: paxos.ValueRequest(q.name), Value: s.values[i]})
	}
	f.searching = nil
	f.beginSearch()
}
