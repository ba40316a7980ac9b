package sim

import (
	"slices"
	"strings"
	"time"

	"diskv/internal/state/groupopt"
	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica"
)

// checker observes every disk and every message. It therefore knows at every moment which
// values are chosen, even before any member knows. It checks these rules:
//
//   - A ballot proposes one value in a slot.
//   - A slot keeps its chosen value, and no higher ballot accepts another one.
//   - A commit index covers only chosen slots.
//   - A Prepare, a Promise and an Accepted leave only when their content is on the
//     sender's disk.
//   - A Promise reports every entry on its sender's disk from its first slot on, each
//     under the highest ballot.
//   - All members have the same history and state at the same slot.
//   - A command is in the log once, unless it belongs to a session, because clients
//     repeat those. An acknowledged command is in the log.
//   - A read returns a state with everything that any member had applied when the
//     client sent the read, for all keys. Under a lease, only for its own.
//   - A restarted member still has all its applied slots in its log.
//   - Log time stays close to the clocks of the majority.
type checker struct {
	copies copies

	w            *group
	slots        []slotFacts // indexed by slot
	through      paxos.Slot  // every slot up to here is chosen
	highest      paxos.Slot  // the highest slot that any member has applied
	incarnations incarnationFacts
	versions     versions
	membershipFacts
	requestFacts
	longFacts
	leaseFacts
}

// slotFacts describes a slot.
type slotFacts struct {
	accepted []acceptance
	chosen   bool
	era      *era         // which has chosen it
	ballot   paxos.Ballot // the lowest ballot under which the value was chosen
	value    uint64       // the chosen value

	commands int // the most that a member has applied
	applied  bool
	history  uint64 // hash of the log up to this slot
	stated   bool
	state    [32]byte // digest of the state at this slot
}

// acceptance is the value of one ballot in a slot.
type acceptance struct {
	ballot paxos.Ballot
	value  uint64
	at     time.Duration // of the proposal
	votes  []vote
}

// memberFacts describes a member over all its processes.
type memberFacts struct {
	promised  paxos.Ballot // on the disk
	newest    []heldValue  // indexed by slot
	verified  paxos.Slot   // newest was compared up to this commit index
	applied   paxos.Slot   // the highest slot ever applied
	commit    paxos.Slot   // of the current process
	appliedBy paxos.Slot   // applied by the current process
	resumeAt  paxos.Slot   // the highest slot applied before the current process started
	vote      paxos.Ballot // ballot of the newest Accepted
	voted     paxos.Slot   // the newest Accepted was verified up to this slot
	noted     notedStarts
	kept      paxos.Slot        // commit index on the disk
	members   *paxos.Membership // the last one that was compared
}

// heldValue is the last value that a member accepted in a slot.
type heldValue struct {
	ballot paxos.Ballot
	value  uint64
}

func newChecker(w *group) *checker {
	return &checker{
		w: w, membershipFacts: newMembershipFacts(w.plan.size),
		leaseFacts:   leaseFacts{writes: make(map[string][]paxos.Slot)},
		incarnations: incarnationFacts{named: make(map[uint64]paxos.Rejoin)},
		requestFacts: requestFacts{retired: make(map[origin.ID]bool), deadlines: make(map[string]int64)},
	}
}

// slot returns the facts of a slot. The pointer is valid until the next call.
func (c *checker) slot(s paxos.Slot) *slotFacts {
	for paxos.Slot(len(c.slots)) <= s {
		c.slots = append(c.slots, slotFacts{})
	}
	return &c.slots[s]
}

// valueOf returns a hash of an entry's value.
func valueOf(e paxos.Entry) uint64 { return hash(e.Value) ^ uint64(e.Kind) }

// proposed records the value of a ballot in a slot.
func (c *checker) proposed(e paxos.Entry) *acceptance {
	f := c.slot(e.Slot)
	value := valueOf(e)
	for i := range f.accepted {
		if a := &f.accepted[i]; a.ballot == e.Ballot {
			if a.value != value {
				c.w.fail("slot %d has two values under ballot %v", e.Slot, e.Ballot)
			}
			return a
		}
	}
	if n := len(f.accepted); n > 0 {
		if f.accepted[n-1].value == value {
			c.w.mark("re-proposed")
		} else {
			c.w.mark("accepted value replaced")
		}
	}
	if f.chosen && f.ballot.Less(e.Ballot) && f.value != value {
		c.w.fail("slot %d is chosen under ballot %v and has another value under ballot %v", e.Slot, f.ballot, e.Ballot)
	}
	c.w.rememberBatch(e)
	f.accepted = append(f.accepted, acceptance{ballot: e.Ballot, value: value, at: c.w.now})
	return &f.accepted[len(f.accepted)-1]
}

// appended handles a record that a member appends to its log.
func (c *checker) appended(n *node, r replica.Record) {
	if r.Kind != replica.RecordEntry || c.w.unchecked() {
		return
	}
	e := must(replica.ReadEntry(r)).Entry
	c.proposed(e)
	if e.Kind == paxos.KindChange {
		c.proposedChange(n, e)
	}
}

// durable handles a record that has become durable on a member's disk.
func (c *checker) durable(n *node, r replica.Record) {
	if c.w.unchecked() {
		return
	}
	m := &n.facts
	if r.Kind != replica.RecordEntry {
		c.promised(n, r.Payload)
		return
	}
	record := must(replica.ReadEntry(r))
	e := record.Entry
	m.kept = max(m.kept, record.Commit)
	for paxos.Slot(len(m.newest)) <= e.Slot {
		m.newest = append(m.newest, heldValue{})
	}
	m.newest[e.Slot] = heldValue{ballot: e.Ballot, value: valueOf(e)}
	if m.promised.Less(e.Ballot) {
		m.promised = e.Ballot // accepting a value implies the promise
	}
	a := c.proposed(e)
	if e.Kind == paxos.KindRejoin {
		c.rejoin(n, e)
	}
	if c.counts(n) && !slices.Contains(a.votes, n.vote()) {
		a.votes = append(a.votes, n.vote())
		c.count(e.Slot)
	}
}

// promised handles a hard state that has become durable, in the log or in a snapshot.
func (c *checker) promised(n *node, state []byte) {
	h := must(paxos.DecodeHardState(state))
	m := &n.facts
	m.kept = max(m.kept, h.Commit)
	if m.promised.Less(h.Promised) {
		m.promised = h.Promised
	}
}

// choose records that a quorum holds a value.
func (c *checker) choose(s paxos.Slot, a acceptance) {
	f := c.slot(s)
	if f.chosen {
		if f.value != a.value {
			c.w.fail("slot %d is chosen twice, under ballot %v and with another value under ballot %v", s, f.ballot, a.ballot)
		}
		if a.ballot.Less(f.ballot) {
			f.ballot = a.ballot
		}
		return
	}
	f.chosen, f.ballot, f.value = true, a.ballot, a.value
	for _, o := range f.accepted {
		if a.ballot.Less(o.ballot) && o.value != a.value {
			c.w.fail("slot %d is chosen under ballot %v, and was accepted with another value under ballot %v", s, a.ballot, o.ballot)
		}
	}
}

// sent checks an outgoing message.
func (c *checker) sent(n *node, e paxos.Envelope) {
	c.lived(n, e)
	n.checkSilence(e.Message)
	c.copies.sent(n, e)
	m := &n.facts
	switch msg := e.Message.(type) {
	case paxos.Prepare:
		if m.promised.Less(msg.Ballot) {
			c.w.fail("member %d sends a Prepare of ballot %v, on its disk is a promise of %v", e.From, msg.Ballot, m.promised)
		}
	case paxos.Promise:
		if m.promised.Less(msg.Ballot) {
			c.w.fail("member %d sends a Promise of ballot %v, on its disk is one of %v", e.From, msg.Ballot, m.promised)
		}
		if msg.More {
			c.w.mark("promise paged")
		}
		c.knowsChosen(e, msg.Commit)
		c.reported(n, msg)
	case paxos.Accepted:
		c.voted(n, msg)
	case paxos.Accept:
		c.knowsChosen(e, msg.Commit)
		for _, entry := range msg.Entries {
			entry.Ballot = msg.Ballot
			c.proposed(entry)
		}
	case paxos.Heartbeat:
		c.knowsChosen(e, msg.Commit)
	case paxos.Receipt:
		c.w.mark("receipt")
	case paxos.HeartbeatAck:
		if msg.Busy {
			c.w.mark("member busy")
		}
		if msg.Gap {
			c.w.mark("gap before an accept")
		}
	case paxos.PreVoteReply:
		if !msg.Granted {
			c.w.mark("pre-vote refused")
		}
	case paxos.Nack:
		c.w.mark("nack")
	case paxos.Takeover:
		c.w.mark("takeover")
	case paxos.Lease:
		c.sentLease(n, msg)
	case paxos.Remembered:
		m.noted[e.To] = notedStart{nonce: msg.Nonce, boot: msg.Boot}
	}
}

// reported checks that a page of a Promise is complete.
func (c *checker) reported(n *node, m paxos.Promise) {
	if m.LogStart > m.From {
		return // the message itself says that it is incomplete
	}
	held := n.facts.newest
	for i := int(m.From); i < len(held); i++ {
		// A promise does not cover entries accepted after it.
		own := held[i].ballot
		if !own.Valid() || !own.Less(m.Ballot) {
			continue
		}
		k := i - int(m.From)
		switch {
		case k < len(m.Entries) && m.Entries[k].Ballot.Less(own):
			c.w.fail("member %d reports slot %d under ballot %v, on its disk it is under %v", n.id, i, m.Entries[k].Ballot, own)
		case k >= len(m.Entries) && !m.More:
			c.w.fail("member %d promises ballot %v and does not report slot %d, which it has accepted", n.id, m.Ballot, i)
		}
	}
}

// voted checks that a member holds the entries that its Accepted confirms.
func (c *checker) voted(n *node, m paxos.Accepted) {
	id, f := n.id, &n.facts
	if f.promised.Less(m.Ballot) && c.w.plan.size > 1 {
		c.w.fail("member %d sends an Accepted of ballot %v, on its disk is a promise of %v", id, m.Ballot, f.promised)
	}
	if f.vote != m.Ballot {
		f.vote, f.voted = m.Ballot, 0
	}
	if n.disk.stale {
		return // accepted entries of an old copy are not recorded as votes
	}
	for s := max(f.voted, f.commit) + 1; s <= m.Through; s++ {
		held := false
		for _, a := range c.slot(s).accepted {
			held = held || a.ballot == m.Ballot && slices.Contains(a.votes, n.vote())
		}
		if !held {
			c.w.fail("member %d says that it has accepted slot %d under ballot %v, which is not on its disk", id, s, m.Ballot)
		}
	}
	f.voted = max(f.voted, m.Through)
}

func (c *checker) knowsChosen(e paxos.Envelope, commit paxos.Slot) {
	if commit > c.through {
		c.w.fail("member %d says in a %T that slot %d is chosen, which it is not", e.From, e.Message, commit)
	}
}

// delivered handles an incoming message.
func (c *checker) delivered(p packet, e paxos.Envelope) {
	c.haunted(p, e)
	c.copies.delivered(p, e)
	if m, ok := e.Message.(paxos.Progress); ok {
		c.abstains(p, m)
	}
	if m, ok := e.Message.(paxos.Promise); ok && m.LogStart > m.From {
		c.w.mark("candidate stood down")
	}
}

// restarted handles the start of a process from a snapshot.
func (c *checker) restarted(n *node, snapshot paxos.Slot) {
	m := &n.facts
	m.resumeAt = m.applied
	m.commit, m.verified, m.appliedBy = 0, snapshot, 0
	m.vote, m.voted = paxos.Ballot{}, 0
	clear(m.newest)
	for _, s := range n.disk.log.segments {
		for _, r := range s.records {
			c.durable(n, r)
		}
	}
}

// installed handles a snapshot that replaces a member's state. The member's accepted values
// in these slots no longer count.
func (c *checker) installed(n *node, snapshot paxos.Slot) {
	m := &n.facts
	m.verified = max(m.verified, snapshot)
}

// status checks the status of a replica.
func (c *checker) status(n *node, st *replica.Status) {
	if c.w.unchecked() {
		return
	}
	m := &n.facts
	whole := paxos.Slot(n.machine().slot)
	if n.machine().open {
		whole--
	}
	switch {
	case st.Commit > c.through:
		c.w.fail("member %d has commit index %d, chosen is everything up to %d", n.id, st.Commit, c.through)
	case st.Commit < m.commit:
		c.w.fail("member %d: the commit index went back from %d to %d", n.id, m.commit, st.Commit)
	case st.Applied < m.appliedBy:
		c.w.fail("member %d: applied went back from %d to %d", n.id, m.appliedBy, st.Applied)
	case n.disk.id.HasLog() && st.Last < m.resumeAt:
		c.w.fail("member %d came back with a log up to slot %d, it had applied slot %d", n.id, st.Last, m.resumeAt)
	case st.Applied < whole || st.Applied > whole && !c.w.reloads(): // a reload applies slots again
		c.w.fail("member %d says that it has applied slot %d, its state is of slot %d", n.id, st.Applied, n.machine().slot)
	}
	m.commit, m.appliedBy = st.Commit, st.Applied
	m.applied = max(m.applied, st.Applied)
	for s := m.verified + 1; s <= st.Applied; s++ {
		if s < paxos.Slot(len(m.newest)) && m.newest[s].ballot.Valid() && m.newest[s].value != c.slot(s).value {
			c.w.fail("member %d has in slot %d, which it has applied, another value than the chosen one", n.id, s)
		}
	}
	m.verified = max(m.verified, st.Applied)
	c.logTime(n, st)
	c.knowsMembers(n, st)
}

// logTime checks that no single wrong clock has advanced log time.
func (c *checker) logTime(n *node, st *replica.Status) {
	if c.w.plan.size < 3 && c.w.steward == nil {
		if c.w.clockFaults.every != 0 && c.w.firstTime == 0 {
			c.w.firstTime = st.LogTime // for spreadOfStarts
		}
		return
	}
	elapsed := int64(c.w.now)
	if f := &c.w.clockFaults; f.every != 0 && f.alone == nil {
		c.logTimeOfJumping(n, st.LogTime)
		return
	}
	ahead := st.LogTime - (epoch + elapsed)
	if limit := int64(100*time.Millisecond) + int64(float64(elapsed)*c.w.maxDrift()); ahead > limit {
		c.w.fail("member %d: log time is %v ahead of the clocks of the majority", n.id, time.Duration(ahead))
	}
}

// logTimeOfJumping checks that wall clocks have advanced log time only by the leaps that leaders have announced.
func (c *checker) logTimeOfJumping(n *node, logTime int64) {
	if c.w.firstTime == 0 {
		c.w.firstTime = logTime
	}
	if logTime == 0 {
		return
	}
	if passed := time.Duration(logTime - c.w.firstTime); passed > c.w.mostLog(0, c.w.now) {
		c.w.fail("member %d: log time has advanced by %v", n.id, passed)
	}
}

// applied compares a member's history with that of the first member at the same slot.
func (c *checker) applied(n *node, s paxos.Slot, history uint64) {
	f := c.slot(s)
	switch {
	case !f.chosen:
		c.w.fail("member %d applies slot %d, which is not chosen", n.id, s)
	case !f.applied:
		f.applied, f.history = true, history
		c.highest = max(c.highest, s)
	case f.history != history:
		c.w.fail("member %d has another history up to slot %d than the first that applied it", n.id, s)
	}
}

// executed checks a command and its reply when a member applies it. The first member to
// apply a slot determines the result.
func (c *checker) executed(m *machine, command, reply []byte) {
	if c.w.unchecked() {
		return
	}
	s := paxos.Slot(m.slot)
	first := m.commands > c.slot(s).commands
	c.slot(s).commands = max(c.slot(s).commands, m.commands)
	if groupopt.IsEdit(command) {
		m.editedOptions(reply)
		return
	}
	if c.w.service == paxos.ServiceShardmaster {
		if first {
			c.w.moves.made(m.masters)
		}
		return
	}
	victims := m.store.Counts().Evicted - m.evicted
	m.evicted += victims
	h, command, headed := origin.Cut(command)
	if headed && first {
		c.headed(h, reply)
		c.noteMissed(h, command, reply)
	}
	switch {
	case h.Kind == origin.Whole:
		command = c.joined(m, command, reply, first)
		if command == nil {
			return
		}
	case headed && !runs(h, reply):
		return
	}
	if c.migrates(command) {
		c.w.moves.migrated(m, reply, first)
		return
	}
	if c.w.source != nil {
		c.w.source.executed(m, command, reply, first)
		return
	}
	op := c.commandOf(command)
	if op != nil && op.request != nil {
		c.ran(m, op.request, reply, first)
	}
	if first {
		m.checkEviction(op, reply, victims)
		c.executedFirst(m, op, command, reply)
	}
}

// answered checks a result that has reached a client. applied is the last slot that the
// answering member had applied.
func (c *checker) answered(a *attempt, applied paxos.Slot, refused bool) {
	op := a.op
	if a.reads() {
		if c.stale(op.encode(a.phase), applied, a.floor) {
			c.w.fail("client %d: %v was answered from the state of slot %d; slot %d had been applied before it was asked",
				op.client, op, applied, a.floor)
		}
	} else if op.applied == 0 && !refused {
		c.w.fail("client %d got a result of %v, which no member has applied", op.client, op)
	}
}

// state compares a member's state with that of the first member at the same slot.
func (c *checker) state(n *node, s paxos.Slot, digest [32]byte) {
	f := c.slot(s)
	if !f.stated {
		f.stated, f.state = true, digest
	} else if f.state != digest {
		c.w.fail("member %d has another state at slot %d than the first that was there", n.id, s)
	}
}

// event handles an event for the operator.
func (c *checker) event(n *node, e replica.Event) {
	if c.w.verbose() {
		c.w.printf("member %v: %s %v", n, e.Text, e.Attrs)
	}
	switch e.Text {
	case replica.EventWallClocks:
		c.w.mark("log time leapt")
		c.w.leaps = append(c.w.leaps, timeLeap{at: c.w.now, by: must(time.ParseDuration(e.Attrs[1].(string)))})
	case replica.EventLeap:
		c.w.checkLeap(n, must(time.ParseDuration(e.Attrs[1].(string))))
	case replica.EventContradiction:
		c.w.fail("member %v ignores another one: %v", n, e.Attrs)
		c.w.rollback.contradicted(n, e)
	case "feature level raised":
		c.w.mark("level raised")
	case "the state was replaced by the leader's":
		c.w.mark("state reloaded")
	case replica.EventHoldsReplaced, replica.EventHoldOutgrown:
		n.forgiveDeletions(true)
	case "sending a snapshot":
		c.w.mark("snapshot offered")
	case "transfer of a snapshot given up":
		c.w.mark("transfer given up")
	}
	if strings.HasPrefix(e.Text, "another process has taken the place") && c.w.membership().Places[n.id].Since == 0 {
		c.w.fail("member %d has lost its origin to an earlier process", n.id)
	}
	if n.rep.StateDiffers() && !c.w.reloads() {
		c.w.fail("member %d takes equal states for different ones: %s", n.id, e.Text)
	}
}
