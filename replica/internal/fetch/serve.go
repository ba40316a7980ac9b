package fetch

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/state/cold"
	"diskv/paxos"
)

// A member gives its peers each value that it has, whatever its own condition. Otherwise two members with different damage would
// wait for each other. It looks in its state first, and then in its snapshots: for a key that has changed since, or if it has no state.
// A member with damage of its own cannot send a copy of the state instead, so it also computes the value from its snapshot and its log.

// serving is the part of a fetcher that answers the peers.
type serving struct {
	servingBytes [paxos.MaxReplicas]int // being read from the state's files, for each peer

	helpsUntil time.Duration // see HelpsPeer
	askedAt    time.Duration // time of the last question
	Misses     int64         // total of the questions for a value that this member lacks

	saved      cold.Search // of the last machine; nil: there is none
	Rerun      cold.Search // the same; see [cold.Machine.Rerun]
	searching  *search     // nil: none
	unsearched []question  // wait for the next search
	byContent  []question  // wait for [Fetcher.SearchRenamed]

	absent    map[nameKey]depth
	absentEnd time.Duration      // of the entries in absent, because a read may have failed
	found     map[nameKey][]byte // by the last search, for a peer that has stopped waiting and asks again
	foundEnd  time.Duration
}

// question is the request of a peer.
type question struct {
	from  paxos.ReplicaID
	name  cold.Name
	depth depth
}

// depth says where a search looks.
type depth uint8

const (
	nowhere depth = iota
	inSnapshots
	inLog   // too
	inState // and in the log, under any name
)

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
	// foundTime exceeds the longest pause between two attempts of a peer to repair a file.
	foundTime = 2 * time.Minute
	// helpTime is the time after a value for which its receiver may ask for more.
	helpTime = 10 * time.Second
	// maxUnsearched bounds the questions that wait, beside their bytes.
	maxUnsearched = 4096
)

// search is one pass over the snapshots. It takes as long as they are large, so it never counts as a hung read.
type search struct {
	first, rerun cold.Search
	questions    []question
	values       [][]byte
}

// Work implements [cold.Job].
func (s *search) Work() {
	s.values = make([][]byte, len(s.questions))
	s.look(s.first, inSnapshots)
	if s.rerun != nil {
		s.look(s.rerun, inLog)
	}
}

// look searches for the missing values of the questions that have some depth.
func (s *search) look(find cold.Search, least depth) {
	var names []cold.Name
	var places []int
	for i, q := range s.questions {
		if s.values[i] == nil && q.depth >= least {
			names = append(names, q.name)
			places = append(places, i)
		}
	}
	if len(names) == 0 {
		return
	}
	for i, value := range find(names) {
		s.values[places[i]] = value
	}
}

// OnRequest answers the question of a peer. Without free memory for the value it stays silent, and the peer asks again.
func (f *Fetcher) OnRequest(from paxos.ReplicaID, m paxos.ValueRequest) {
	f.askedAt = f.Now
	if f.servingBytes[from] >= Window {
		return
	}
	q := question{from, cold.Name(m), f.depthFor(cold.Name(m))}
	var found *cold.Fetch
	if f.machine != nil {
		found = f.machine.Find(q.name)
	}
	switch {
	case found != nil:
		f.serve(from, found)
	case f.found[keyOf(q.name)] != nil:
		f.sendFound(q)
	case q.depth > f.absent[keyOf(q.name)]:
		f.queueSearch(q)
	default:
		f.answerWithout(q)
	}
}

// HelpsPeer reports whether a peer has recently got a value from this member.
func (f *Fetcher) HelpsPeer() bool { return f.Now < f.helpsUntil }

// Searching reports whether a worker looks for values that peers have asked for.
func (f *Fetcher) Searching() bool { return f.searching != nil }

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
	f.Misses++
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

// depthFor returns where this member may find a value that its state lacks.
func (f *Fetcher) depthFor(n cold.Name) depth {
	givesNoCopy := f.Stuck || f.Abandoned || f.Damaged
	switch {
	case f.saved == nil || n.Length > cold.MaxValue:
		return nowhere
	case n.Slot == cold.AnySlot:
		return inState
	case f.Recovering && f.Rerun != nil:
		return inLog
	case givesNoCopy && f.Rerun != nil && n.Slot <= uint64(f.Logged):
		return inLog
	case n.Slot <= uint64(f.Applied):
		return inSnapshots
	}
	return nowhere
}

// queueSearch adds a question to the next search, unless it is a repetition or the queue is full.
func (f *Fetcher) queueSearch(q question) {
	same := func(other question) bool {
		return other.from == q.from && other.name.Sum == q.name.Sum && other.name.Slot == q.name.Slot && bytes.Equal(other.name.Key, q.name.Key)
	}
	if f.searching != nil && slices.ContainsFunc(f.searching.questions, same) {
		return
	}
	queue := &f.unsearched
	if q.depth == inState {
		queue = &f.byContent
	}
	size := 0
	for _, other := range *queue {
		size += int(other.name.Length) + loadBytes
	}
	if size >= Window || len(*queue) >= maxUnsearched || slices.ContainsFunc(*queue, same) {
		return
	}
	q.name.Key = bytes.Clone(q.name.Key)
	*queue = append(*queue, q)
	f.beginSearch()
}

func (f *Fetcher) beginSearch() {
	if f.searching != nil || len(f.unsearched) == 0 {
		return
	}
	f.searching = &search{first: f.saved, rerun: f.Rerun, questions: f.unsearched}
	f.unsearched = nil
	f.out.Run(f.searching)
}

// SearchRenamed begins to answer the questions by content. The machine must be between two slots.
func (f *Fetcher) SearchRenamed() {
	if f.searching != nil || len(f.byContent) == 0 || f.machine == nil {
		return
	}
	f.searching = &search{first: f.machine.Renamed(), rerun: f.Rerun, questions: f.byContent}
	f.byContent = nil
	f.out.Run(f.searching)
}

// endSearch answers the questions of a search, and begins the next one.
func (f *Fetcher) endSearch(s *search) {
	if f.absent == nil || len(f.absent) >= maxAbsent {
		f.absent = map[nameKey]depth{}
		f.absentEnd = f.Now + absentTime
	}
	f.found = map[nameKey][]byte{}
	f.foundEnd = f.Now + foundTime
	for i, q := range s.questions {
		if s.values[i] == nil {
			f.absent[keyOf(q.name)] = q.depth
			f.answerWithout(q)
			continue
		}
		f.found[keyOf(q.name)] = s.values[i]
		f.sendFound(q)
	}
	f.searching = nil
	f.beginSearch()
}

func (f *Fetcher) sendFound(q question) {
	f.helpsUntil = f.Now + helpTime
	f.out.Send(q.from, paxos.ValueReply{ValueRequest: paxos.ValueRequest(q.name), Value: f.found[keyOf(q.name)]})
}

// forgetSearches drops the results that have had their time.
func (f *Fetcher) forgetSearches() {
	if f.Now >= f.absentEnd {
		f.absent = nil
	}
	if f.Now >= f.foundEnd {
		f.found = nil
	}
}
