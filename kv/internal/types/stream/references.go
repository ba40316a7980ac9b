package stream

import (
	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// referencePolicy decides the fate of an entry that a consumer group still needs.
type referencePolicy uint8

const (
	noPolicy         referencePolicy = iota // acts as keepReferences
	keepReferences                          // KEEPREF: the entry goes, and stays pending
	deleteReferences                        // DELREF: the entry goes, also from all pending lists
	onlyAcknowledged                        // ACKED: the entry stays until every group has acknowledged it
)

// parse takes the first option that names a policy, and reports whether arg is that option.
func (p *referencePolicy) parse(c *command.Call, arg []byte) bool {
	for i, word := range []string{"KEEPREF", "DELREF", "ACKED"} {
		if *p == noPolicy && command.Is(arg, word) && c.Uses(release.StreamReferences) {
			*p = keepReferences + referencePolicy(i)
			return true
		}
	}
	return false
}

// The replies of XDELEX and XACKDEL for each ID.
const (
	entryAbsent     = -1
	entryDeleted    = 1
	entryReferenced = 2
)

// referrers returns the groups whose references matter to a policy.
func (s *streamDraft) referrers(policy referencePolicy) (groups []*consumerGroup) {
	if policy <= keepReferences {
		return nil
	}
	all := s.table(stream.Groups)
	for _, row := range s.Forward(all.from, all.to) {
		s.C.Budget.Hold(2 * (work.Entry + len(row.Key)))
		groups = append(groups, s.groupOf(row))
	}
	return groups
}

// needs reports whether a group has not received an ID yet, or has not acknowledged it.
func needs(groups []*consumerGroup, id stream.ID) bool {
	for _, g := range groups {
		if _, pending := g.delivery(id); pending || g.Last.Less(id) || !g.C.Going() {
			return true
		}
	}
	return false
}

// acknowledge removes an ID from the pending entries, and reports whether it was among them.
func (g *consumerGroup) acknowledge(id stream.ID) bool {
	p, pending := g.delivery(id)
	if pending {
		g.removeRow(g.pending.Key(id))
		g.removeRow(g.ownedRow(p).Key)
	}
	return pending
}

// deleteEntry removes an entry if the policy allows that. The caller writes the head.
func (s *streamDraft) deleteEntry(id stream.ID, policy referencePolicy, groups []*consumerGroup) (outcome int) {
	if policy == onlyAcknowledged && needs(groups, id) {
		return entryReferenced
	}
	for i := 0; policy == deleteReferences && i < len(groups) && s.C.Going(); i++ {
		groups[i].acknowledge(id)
	}
	if !s.removeRow(stream.Entries.Key(id)) {
		return entryAbsent
	}
	s.length--
	if s.head.MaxDeleted.Less(id) {
		s.head.MaxDeleted = id
	}
	return entryDeleted
}

// dropReferences removes the oldest n entries from all pending lists.
func (s *streamDraft) dropReferences(n int) {
	first, last := s.entryAt(0).ID, s.entryAt(n-1).ID
	for _, g := range s.referrers(deleteReferences) {
		if !s.C.Going() {
			return
		}
		var pending, owned rowBatch
		for p := range g.deliveries(g.pending, g.between(g.pending, first, last)) {
			if _, found := s.entry(p.ID); found {
				pending.add(s.C, seq.Entry{Key: g.pending.Key(p.ID)})
				owned.add(s.C, g.ownedRow(p))
			}
		}
		s.removeRows(pending)
		s.removeRows(owned)
	}
}

// trimAcknowledged removes up to most entries that no group needs, among those before an index.
// It returns their number.
func (s *streamDraft) trimAcknowledged(end, most int) int {
	groups := s.referrers(onlyAcknowledged)
	for _, g := range groups {
		end = min(end, s.between(stream.Entries, stream.ID{}, g.Last).to)
	}
	var rows rowBatch
	for _, row := range s.Forward(0, end) {
		if len(rows) == most {
			break
		}
		if needs(groups, stream.Entries.ID(row.Key)) {
			continue
		}
		if s.C.StopsAtChange {
			s.C.NeedLog()
			return 0
		}
		rows.add(s.C, seq.Entry{Key: row.Key})
	}
	s.removeRows(rows)
	s.length -= len(rows)
	return len(rows)
}

// idBlock reads the values of IDS count id ... If they are wrong, it fails the call and returns nil.
func idBlock(c *command.Call, p *value.Options, wrongCount, tooFew string) (texts [][]byte) {
	n := p.AtLeast(1, wrongCount)
	p.Require(n <= int64(p.Left()), tooFew)
	if !p.OK() {
		return nil
	}
	return c.Args[p.Skip(int(n)):][:n]
}

// parseDeletion parses [policy] IDS count id ... from argument i on. After a fault it fails the
// call and returns no IDs.
func parseDeletion(c *command.Call, i int) (policy referencePolicy, texts [][]byte) {
	p := value.OptionsFrom(c, i)
	for p.More() {
		switch {
		case p.TakeIf(policy.parse(c, p.Peek())):
		case p.Paid("IDS"):
			texts = idBlock(c, &p, "ERR Number of IDs must be a positive integer", "ERR The `numids` parameter must match the number of arguments")
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	p.Require(texts != nil, "ERR IDS option is required")
	if !p.OK() {
		return policy, nil
	}
	return policy, texts
}

// deleteEach replies with the outcome of remove for each ID, and saves the stream.
func (s *streamDraft) deleteEach(texts [][]byte, remove func(stream.ID) int) {
	c, before := s.C, s.length
	ids, ok := listedIDs(c, texts)
	if !ok {
		return
	}
	s.InPlace()
	c.Array(len(ids))
	for i := 0; i < len(ids) && c.Room(numberBytes); i++ {
		c.Number(remove(ids[i]))
	}
	if s.length == before {
		s.Save()
		return
	}
	s.putHead()
	s.Save("xdel")
}

// numberBytes is room for the reply to one ID.
const numberBytes = 5

func replyAllAbsent(c *command.Call, n int) {
	c.Array(n)
	for i := 0; i < n && c.Room(numberBytes); i++ {
		c.Number(entryAbsent)
	}
}

// xdelEx implements XDELEX key [KEEPREF | DELREF | ACKED] IDS count id ...
func xdelEx(c *command.Call) {
	policy, texts := parseDeletion(c, 2)
	if texts == nil || c.Checking() {
		return
	}
	s := openStream(c, c.Args[1])
	if !s.Existed {
		replyAllAbsent(c, len(texts))
		return
	}
	groups := s.referrers(policy)
	s.deleteEach(texts, func(id stream.ID) int { return s.deleteEntry(id, policy, groups) })
}

// xackDel implements XACKDEL key group [KEEPREF | DELREF | ACKED] IDS count id ...
func xackDel(c *command.Call) {
	policy, texts := parseDeletion(c, 3)
	if texts == nil || c.Checking() {
		return
	}
	g := openStream(c, c.Args[1]).findGroup(c.Args[2])
	if g == nil {
		replyAllAbsent(c, len(texts))
		return
	}
	g.noteWork()
	groups := g.referrers(policy)
	g.deleteEach(texts, func(id stream.ID) int {
		if !g.acknowledge(id) {
			return entryAbsent
		}
		return max(g.deleteEntry(id, policy, groups), entryDeleted) // also if the entry had gone before
	})
}
