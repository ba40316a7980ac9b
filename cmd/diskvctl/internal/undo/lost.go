package undo

import (
	"bytes"
	"hash/maphash"
	"slices"
	"time"

	"diskv/cmd/internal/history"
	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// A busy queue is always a conflict, so a merge adds its lost elements to whatever it has by then. This file finds these
// elements in the log.
//
// Invariants:
//  1. An element with a name returns only if nobody has written that name since its loss. That includes an earlier merge.
//  2. A list has no names. Its loss returns at once, unless a merge has returned it.
//  3. Only the losses, writes and merges that hold count. See trail.go.

// element has the words of an element, as in [history.Side].
type element = [][]byte

// The ends of a list.
const (
	Left  = "left"
	Right = "right"
)

// mergeable reports whether a type has elements that can return one by one.
func mergeable(t kv.Type) bool {
	return needsDraft(t) || t == kv.TypeHash || t == kv.TypeSet || t == kv.TypeZSet
}

// needsDraft reports whether the elements of a type return through DISKV.MERGE.
func needsDraft(t kv.Type) bool { return t == kv.TypeList || t == kv.TypeStream }

// nameOf returns the identity of an element, or "" for a part of a stream that is neither an entry nor a group.
func nameOf(t kv.Type, e element) string {
	switch {
	case t == kv.TypeZSet:
		return "=" + string(e[1])
	case t != kv.TypeStream:
		return "=" + string(e[0])
	case string(e[0]) == "entry" || string(e[0]) == "group":
		return string(e[0]) + string(e[1])
	}
	return ""
}

func isStreamEntry(e element) bool { return string(e[0]) == "entry" }

// edit is the change of a key in terms of its elements.
type edit struct {
	vanished bool      // a collection has lost all elements, and removed does not list them
	removed  []element // not those that have only got another value
	sealed   bool      // a sealed list has lost elements that may exceed the memory, and removed does not list them
	gained   bool      // it has done more than remove
	added    bool      // it has created the key or an element
	replaced bool      // an element has got another value
	dropped  bool      // a stream has lost a group, a consumer or a pending entry, which no merge returns
}

// shrank reports whether the key has lost a part of its elements.
func (e edit) shrank() bool { return e.sealed || len(e.removed) > 0 }

func editOf(c *history.Change) (e edit, _ error) {
	if !c.Before.Exists() || !mergeable(c.Before.Type()) {
		return edit{gained: c.After.Exists(), added: !c.Before.Exists()}, nil
	}
	t := c.Before.Type()
	if !c.After.Exists() || c.After.Type() != t {
		return edit{vanished: true, gained: c.After.Exists()}, nil
	}
	d, err := history.Compare(*c)
	if err != nil {
		return e, err
	}
	e.gained = c.Before.Deadline() != c.After.Deadline()
	if d.Sealed {
		e.sealed = d.Before.Length > 0
		e.added = d.After.Length > 0
		e.gained = e.gained || e.added
		return e, nil
	}
	added := map[string]int{}
	for words := range d.After.Elements {
		added[nameOf(t, words)]++
		e.gained = e.gained || t != kv.TypeStream || string(words[0]) != "head"
	}
	for words := range d.Before.Elements {
		name := nameOf(t, words)
		if added[name] > 0 {
			added[name]--
			e.replaced = true
		} else if t != kv.TypeStream || isStreamEntry(words) {
			e.removed = append(e.removed, words)
		} else {
			e.dropped = true
		}
	}
	for _, n := range added {
		e.added = e.added || n > 0
	}
	return e, nil
}

// loss has the elements that one selected write has removed.
type loss struct {
	at       *event
	whole    kv.Value // if the key has lost all
	before   kv.Value // of a list that has lost a part
	elements []element
	sealed   *history.Change // replaces elements for a list that may exceed the memory; see backlog.go
	freed    int64           // memory

	// For a stream, since collect:
	returning []element
	groups    []stream.GroupContent // if it has lost all
}

// naming is a write that has given a name a value.
type naming struct {
	moment
	content uint64 // a hash of the element
	value   uint64 // see valueOf
	byUndo  bool
}

// rewrite sums up the writes of a name that hold.
type rewrite struct {
	moment          // of the last one
	content  uint64 // a hash of the element
	returned bool   // an undo has written the name, then or earlier
}

// rewriteOf returns the writes of a name that hold.
func (l *lost) rewriteOf(name string, st *standing) (r rewrite) {
	for _, n := range l.written[name] {
		if !st.holds(n.moment) {
			continue
		}
		if r.before(n.moment) {
			r.moment = n.moment
			r.content = n.content
		}
		r.returned = r.returned || n.byUndo
	}
	return r
}

// countLeftOut counts a lost element whose name has been written since, unless the first of these writes is an undo that
// has returned it. An equal value proves nothing, because an increment can reach it by chance.
func (l *lost) countLeftOut(s *loss, words element, e *entry, st *standing) {
	if e.lostType == kv.TypeSet && e.unit == nil { // a member has no value to lose
		return
	}
	name := nameOf(e.lostType, words)
	last := l.rewriteOf(name, st)
	next := naming{moment: last.moment}
	for _, n := range l.written[name] {
		if s.at.before(n.moment) && !next.before(n.moment) && st.holds(n.moment) {
			next = n
		}
	}
	if next.byUndo && next.value == valueOf(e.lostType, words) {
		return
	}
	l.leftOut++
	l.differs = l.differs || last.content != contentOf(words)
}

// valueOf returns a hash of an element, without the deadline of a field.
func valueOf(t kv.Type, e element) uint64 {
	if t == kv.TypeHash {
		return contentOf(e[:2])
	}
	return contentOf(e)
}

func contentOf(e element) (sum uint64) {
	for _, word := range e {
		sum = 31*sum + maphash.Bytes(contentSeed, word)
	}
	return sum
}

// lost follows the elements of one collection. The groups may come in any order.
type lost struct {
	losses      []loss
	written     map[string][]naming   // by name
	hasMerged   bool                  // an earlier merge has returned elements with names
	left, right int                   // later pushes
	positions   map[string][]position // by consumer group
	contested   []moment              // the writes of clients to names that a merge has then returned, since collect
	merged      kv.Value              // a stream before its first merge since collect
	redating    redating              // since collect

	deadline time.Time // that of the decision, by the local clock

	// The result of collect:
	newestLoss moment // a write before it is no surprise to the merge
	elements   []element
	backlog    *backlog // replaces elements
	tangled    bool     // a backlog has other losses beside it, so nothing returns
	groups     []stream.GroupContent
	renewed    []stream.GroupContent // the former state of the groups that a client has created again
	olderFrom  map[string]int        // by group: the first of the elements that were lost before that group was
	leftOut    int                   // elements that a client has written since
	differs    bool                  // one of them has another value
	last       stream.ID             // that the stream has had
	anew       bool                  // a client has used IDs up to that one again
	writes     []string              // whose losses return
	side       string
	bytes      int64 // in commands
	freed      int64 // the memory that their losses have freed
}

// observe records a change after the first loss. series is the beginning of its step.
func (l *lost) observe(v *visit, at, series moment, c *history.Change, t kv.Type) error {
	l.redating.observe(v, c)
	if t == kv.TypeList {
		l.observeList(v, c)
		return nil
	}
	if !c.After.Exists() || c.After.Type() != t {
		return nil
	}
	if t == kv.TypeStream && v.mark.Kind == undomark.Merge && !l.merged.Exists() {
		l.merged = c.Before
	}
	d, err := history.Compare(*c)
	if err != nil {
		return err
	}
	if t == kv.TypeStream {
		l.observePositions(at, d)
	}
	if l.written == nil {
		l.written = map[string][]naming{}
	}
	for words := range d.After.Elements {
		name := nameOf(t, words)
		known := l.written[name]
		if n := len(known); n > 0 {
			last := known[n-1]
			returned := slices.ContainsFunc(known, func(n naming) bool { return n.byUndo })
			if !returned && v.mark.Kind == undomark.Merge && t != kv.TypeStream && l.newestLoss.before(last.moment) {
				l.contested = append(l.contested, last.moment)
			}
			if last.tenure == at.tenure && !last.before(series) { // the writes of a step hold together
				known = known[:n-1]
			}
		}
		l.hasMerged = l.hasMerged || v.mark.Kind == undomark.Merge
		l.written[name] = append(known, naming{at, contentOf(words), valueOf(t, words), v.mark.Kind != ""})
	}
	return nil
}

func (l *lost) observeList(v *visit, c *history.Change) {
	switch {
	case v.mark.Kind != "":
	case c.PushedLeft && !c.PushedRight:
		l.left++
	case c.PushedRight && !c.PushedLeft:
		l.right++
	}
}

// end returns the end of a list at which its old elements belong, or "" if neither the operator nor the log tells.
func (l *lost) end(named string) string {
	const majority = 4 // a worker that stops pushes its job back at the other end
	switch {
	case named != "":
		return named
	case l.left > majority*l.right:
		return Right
	case l.right > majority*l.left:
		return Left
	}
	return ""
}

// mostWrites bounds the losses of a list that one merge returns, because its mark lists them all. It also bounds
// the writes that other marks list beside the first one of each key.
const mostWrites = 2000

// collect finds the elements that return to a key now.
func (l *lost) collect(e *entry, namedEnd string) error {
	slices.SortStableFunc(l.losses, func(a, b loss) int { return b.at.compare(a.at.moment) }) // the newest first
	st, err := e.standing()
	if err != nil {
		return err
	}
	l.elements, l.groups, l.writes = nil, nil, nil
	l.backlog = nil
	l.tangled = false
	l.side = l.end(namedEnd)
	l.renewed = nil
	l.olderFrom = nil
	l.contested = nil
	l.newestLoss = moment{}
	if len(l.losses) > 0 {
		l.newestLoss = l.losses[0].at.moment
	}
	l.merged = kv.Value{}
	l.redating = redating{expires: e.deadline != 0 || e.now.Exists() && e.now.Deadline() != 0}
	l.leftOut = 0
	l.differs = false
	l.anew = false
	l.freed = 0
	merged := st.merged()
	var listParts []*listPart
	for i := range l.losses {
		s := &l.losses[i]
		s.returning = nil
		if !st.holds(s.at.moment) || e.lostType == kv.TypeList && merged[s.at.moment] {
			continue
		}
		if s.sealed != nil {
			if err := l.addBacklog(s); err != nil {
				return e.unreadable(err)
			}
			continue
		}
		part, err := l.returning(s, e, &st)
		if err != nil {
			return err
		}
		if len(part) > 0 || e.lostType == kv.TypeStream {
			l.freed += s.freed
		}
		if e.lostType == kv.TypeStream {
			s.returning = part
		}
		l.turn(e.lostType, part)
		if e.lostType == kv.TypeList {
			listParts = append(listParts, &listPart{s, part})
		} else {
			l.elements = append(l.elements, part...)
		}
		l.markOlder()
		l.writes = append(l.writes, s.at.Slot)
	}
	if l.backlog != nil {
		l.tangled = len(l.writes) > 1
		return nil
	}
	if e.lostType == kv.TypeList {
		l.elements, err = l.orderList(listParts)
		if err != nil {
			return err
		}
	} else {
		l.writes = append(l.writes[:min(len(l.writes), mostWrites-1)], e.first.Slot)
	}
	l.turn(e.lostType, l.elements)
	l.bytes = 0
	for _, words := range l.elements {
		l.bytes += int64(costOf(words))
	}
	return nil
}

// returning returns the elements of a loss that nobody has written since, and adds its consumer groups.
func (l *lost) returning(s *loss, e *entry, st *standing) (elements []element, _ error) {
	all := slices.Values(s.elements)
	if s.whole.Exists() {
		d, err := history.Compare(history.Change{Before: s.whole})
		if err != nil {
			return nil, err
		}
		all = d.Before.Elements
	}
	superseded := func(name string) bool { return s.at.before(l.rewriteOf(name, st).moment) }
	for words := range all {
		switch {
		case e.lostType == kv.TypeList:
		case e.lostType == kv.TypeStream && !isStreamEntry(words):
			continue
		case superseded(nameOf(e.lostType, words)):
			l.countLeftOut(s, words, e, st)
			continue
		case e.lostType == kv.TypeHash && hasLapsed(words, e.decidedAt):
			if !e.revived {
				continue
			}
			words = words[:2]
		}
		elements = append(elements, words)
	}
	if e.lostType != kv.TypeStream || !s.whole.Exists() {
		return elements, nil
	}
	item, err := s.whole.Load()
	if err != nil {
		return nil, err
	}
	content := item.Collection.Stream()
	s.groups = content.Groups
	if l.last.Less(content.Last) {
		l.last = content.Last
	}
	l.anew = l.anew || l.beganAnew(s.at, content.Last, st)
	for _, g := range content.Groups {
		if name := "group" + string(g.Name); !superseded(name) {
			l.groups = append(l.groups, g)
		} else if !l.rewriteOf(name, st).returned {
			l.renewed = append(l.renewed, g)
		}
	}
	return elements, nil
}

// fieldDate returns the deadline of a field in Unix ms, or 0.
func fieldDate(field element) int64 {
	if len(field) < 4 {
		return 0
	}
	t, err := time.Parse(history.TimeLayout, string(field[3]))
	if err != nil { // beyond the year 9999
		return 0
	}
	return t.UnixMilli()
}

// streamContent returns the collected entries and groups as a stream.
func (l *lost) streamContent() *stream.Content {
	c := &stream.Content{Head: stream.Head{Last: l.last, Added: int64(len(l.elements))}, Groups: slices.Concat(l.groups, l.renewed)}
	for _, words := range l.elements {
		id, _ := stream.ParseID(words[1], 0)
		c.Entries = append(c.Entries, stream.Entry{ID: id, Fields: stream.NewFields(words[2:])})
		if c.Last.Less(id) {
			c.Last = id
		}
	}
	slices.SortFunc(c.Entries, func(a, b stream.Entry) int { return a.ID.Compare(b.ID) })
	slices.SortStableFunc(c.Groups, func(a, b stream.GroupContent) int { return bytes.Compare(a.Name, b.Name) })
	c.Groups = slices.CompactFunc(c.Groups, func(a, b stream.GroupContent) bool { return bytes.Equal(a.Name, b.Name) })
	for i := range c.Groups {
		c.Groups[i].Read = stream.Unknown
	}
	return c
}

// payload returns the collected elements of a list or a stream in the form of DUMP.
func (l *lost) payload(t kv.Type) []byte {
	if t == kv.TypeStream {
		return (&rdb.Value{Kind: rdb.KindStream, Stream: l.streamContent()}).Encode()
	}
	list := rdb.Value{Kind: rdb.KindList}
	for _, words := range l.elements {
		list.Strings = append(list.Strings, words[0])
	}
	return list.Encode()
}
