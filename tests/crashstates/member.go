package crashstates

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"diskv/client"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server"
	"diskv/wal"
)

// size is the number of members in the group. Only the disk of member 0 loses power.
const size = 3

// member is the workload for a member of a group.
type member struct {
	*run
	opts   [size]server.Options
	nodes  [size]*running
	client *client.Client

	mu     sync.Mutex
	sent   map[*trace][]sent // by the disk of member 0
	values map[voted][32]byte
	newest map[paxos.Slot]paxos.Entry // for each slot, the proposal with the highest ballot; it has the chosen value if there is one
	commit paxos.Slot                 // the highest commit index that any member ever knew
}

// sent is a message of member 0 to another member.
type sent struct {
	position    int
	incarnation paxos.Incarnation
	vote        bool // a Promise or an Accepted
	stored      bool // reports that the genesis is stored
	ballot      paxos.Ballot
	through     paxos.Slot // the last slot of an Accepted, or 0
}

// voted identifies a proposal by its slot and ballot.
type voted struct {
	slot   paxos.Slot
	ballot paxos.Ballot
}

func digestOf(e paxos.Entry) [32]byte { return sha256.Sum256(paxos.AppendEntry(nil, e)) }

func newMember(r *run) *member {
	m := &member{run: r, sent: map[*trace][]sent{}, values: map[voted][32]byte{}, newest: map[paxos.Slot]paxos.Entry{}}
	peers := []string{r.socket("n0"), r.socket("n1"), r.socket("n2")}
	for i := range size {
		m.opts[i] = options(peers[i])
		m.opts[i].Forward = r.valuesOnDisk // the resting keys are written through member 0
		if r.valuesOnDisk {
			m.opts[i].Replica.WindowBytes = 8 << 10 // or the leader could send all entries from its memory, and no files
		}
		m.opts[i].Index, m.opts[i].Peers, m.opts[i].OnSend = i, peers, func(e paxos.Envelope) { m.see(nil, e) }
	}
	return m
}

// form starts the group and its client, and returns the disk of member 0.
func (m *member) form(ctx context.Context) (_ *trace, err error) {
	first := m.newDisk()
	if err := m.start(0, 1, 2); err != nil {
		return nil, err
	}
	if err := m.configure(m.opts[0].Listen); err != nil {
		return nil, err
	}
	if err := <-m.resting().load(ctx, first); err != nil {
		return nil, err
	}
	m.client, err = client.Open(ctx, m.opts[0].Peers...)
	return first, err
}

func (m *member) close() (err error) {
	if m.client != nil {
		m.client.Close()
	}
	for _, n := range m.nodes {
		if n != nil {
			err = errors.Join(err, n.stop())
		}
	}
	return err
}

func runMember(ctx context.Context, r *run) (_ []*trace, err error) {
	m := newMember(r)
	defer func() { err = errors.Join(err, m.close()) }()
	first, err := m.form(ctx)
	if err != nil {
		return nil, err
	}
	for round := range r.Rounds {
		err := errors.Join(m.elect(true), <-m.load(ctx), m.elect(false), <-m.load(ctx), m.restartTwice(ctx, first, round))
		if err != nil {
			return nil, err
		}
	}
	if err := first.stop(m.nodes[0]); err != nil {
		return nil, err
	}

	// Member 0 loses its disk. It restarts with an empty one, and without --bootstrap.
	// It needs a snapshot, because the others first drop the beginning of their logs.
	err = await("dropped segments", func() (bool, error) {
		one, _ := wal.Scan(m.opts[1].FS, logDir, nil)
		two, _ := wal.Scan(m.opts[2].FS, logDir, nil)
		return min(one.FirstSegment, two.FirstSegment) > 1, <-m.load(ctx)
	})
	if err != nil {
		return nil, err
	}
	m.opts[0].Bootstrap = false
	second := m.newDisk()
	load := m.load(ctx)
	if err := errors.Join(m.start(0), <-load, <-m.load(ctx), m.restartTwice(ctx, second, 0), m.elect(true), <-m.load(ctx)); err != nil {
		return nil, err
	}
	return []*trace{first, second}, second.stop(m.nodes[0])
}

// newDisk gives member 0 an empty disk.
func (m *member) newDisk() *trace {
	t := newTrace(m.opts[0])
	t.options.OnSend = nil // recovered nodes are not part of the history
	t.recover = func(o server.Options) (check, error) { return m.recover(o, m.sent[t]) }
	m.opts[0].FS, m.opts[0].OnSend = t.options.FS, func(e paxos.Envelope) { m.see(t, e) }
	return t
}

// start starts members and waits until they are ready.
func (m *member) start(members ...int) error {
	return <-parallel(len(members), func(i int) error {
		n, err := start(m.opts[members[i]])
		if err != nil {
			return err
		}
		m.nodes[members[i]] = n
		return n.ready()
	})
}

// see records a message from or to member 0. t is the disk of the sender if that is member 0.
func (m *member) see(t *trace, e paxos.Envelope) {
	if t == nil && e.To != 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s := sent{incarnation: e.Incarnation}
	switch msg := e.Message.(type) {
	case paxos.Heartbeat:
		m.commit = max(m.commit, msg.Commit)
	case paxos.PreVote:
		m.commit = max(m.commit, msg.Commit)
	case paxos.Promise:
		m.commit = max(m.commit, msg.Commit)
		s.vote, s.ballot = true, msg.Ballot
	case paxos.Accepted:
		s.vote, s.ballot, s.through = true, msg.Ballot, msg.Through
	case paxos.FormStored:
		s.stored = true
	case paxos.Accept:
		m.commit = max(m.commit, msg.Commit)
		for i, entry := range msg.Entries {
			entry.Slot, entry.Ballot, entry.Value = msg.First+paxos.Slot(i), msg.Ballot, bytes.Clone(entry.Value)
			m.values[voted{entry.Slot, entry.Ballot}] = digestOf(entry)
			if !entry.Ballot.Less(m.newest[entry.Slot].Ballot) {
				m.newest[entry.Slot] = entry
			}
		}
	}
	if t == nil {
		return
	}
	s.position = t.Position()
	m.sent[t] = append(m.sent[t], s)
	if _, proposal := e.Message.(paxos.Accept); proposal || s.vote {
		m.report.Marks[fmt.Sprintf("%T", e.Message)]++
	}
}

// restartTwice restarts member 0 after a clean stop, and after a power cut under load.
func (m *member) restartTwice(ctx context.Context, t *trace, round int) error {
	if err := errors.Join(t.stop(m.nodes[0]), m.start(0)); err != nil {
		return err
	}
	load := m.load(ctx)
	return errors.Join(t.cut(m.nodes[0], 5, m.cutSeed(round), load), m.start(0), <-load)
}

// elect tries to make member 0 the leader, or another member, by restarting the current
// leader. The group chooses the next leader, so elect gives up after a few attempts.
func (m *member) elect(leads bool) error {
	tries := 0
	return await("a leader", func() (bool, error) {
		for i, n := range m.nodes {
			s, err := n.Status()
			if err != nil || s.Role != "leader" {
				continue
			}
			if tries++; (i == 0) == leads || tries > 6 {
				return true, nil
			}
			return false, errors.Join(n.stop(), m.start(i))
		}
		return false, nil
	})
}

// load starts three clients that write.
func (m *member) load(ctx context.Context) <-chan error {
	m.report.Acks += 3 * perRound / 2
	return parallel(3, func(i int) (err error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		for n := 0; n < perRound/2 && err == nil; n++ {
			_, err = m.client.Append(ctx, fmt.Sprint("key", i), []byte(strings.Repeat(strconv.Itoa(n), 1+n*n%200)))
		}
		return err
	})
}

// memberSeen is the recovered state of a member.
type memberSeen struct {
	sent       []sent
	id         replica.Identity
	promised   paxos.Ballot
	base       paxos.Slot // slot of the newest snapshot
	entries    map[paxos.Slot]held
	recovering bool
}

func (m *member) recover(o server.Options, messages []sent) (check, error) {
	seen := &memberSeen{sent: messages, entries: map[paxos.Slot]held{}}
	o.Peers = slices.Clone(o.Peers)
	o.Peers[0] = o.Listen
	n, err := server.Open(o)
	if err != nil {
		return nil, err
	}
	st := n.Recovered()
	n.Close()
	seen.id, seen.promised, seen.base = st.Identity, st.Ballot, st.Snapshot.Slot
	seen.recovering = st.Role == "recovering"
	quarantine, _ := o.FS.ReadDir("data/quarantine")
	ofLoss := func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), "lost-") }
	if o.Bootstrap && (seen.recovering || slices.ContainsFunc(quarantine, ofLoss)) {
		return nil, detectedLoss{errors.New("the first disk counts as lost")}
	}
	if m.valuesOnDisk && slices.ContainsFunc(quarantine, func(e fs.DirEntry) bool { return lostToValues(o.FS, e.Name()) }) {
		return nil, errors.New("a snapshot lacks its value files")
	}
	if !st.Identity.HasLog() {
		return seen.check, nil
	}
	if m.valuesOnDisk {
		if err := checkValues(o); err != nil {
			return nil, err
		}
	}
	_, err = wal.Scan(o.FS, logDir, func(_ uint64, r wal.Record, _ int64) error {
		if r.Type != wal.TypeData {
			return nil
		}
		e, err := replica.ReadEntry(replica.Record{Kind: replica.RecordEntry, Slot: paxos.Slot(r.Tag), Payload: r.Payload})
		if err != nil {
			return err
		}
		seen.entries[e.Slot] = held{e.Ballot, m.isChosen(e.Entry, st.Commit)}
		return m.proposed(e.Entry)
	})
	return seen.check, err
}

// held describes the log entry in a slot.
type held struct {
	ballot paxos.Ballot
	chosen bool // the value is chosen, now or later
}

// isChosen reports whether a slot is known as chosen with this value. All proposals with
// higher ballots than the chosen one have the chosen value. commit is the commit index on
// the member's own disk. It may be higher than any index that the member has sent, if it
// was the leader.
func (m *member) isChosen(e paxos.Entry, commit paxos.Slot) bool {
	n, ok := m.newest[e.Slot]
	return ok && e.Slot <= max(m.commit, commit) && n.Kind == e.Kind && bytes.Equal(n.Value, e.Value)
}

// proposed returns an error for an entry that no member has proposed.
func (m *member) proposed(e paxos.Entry) error {
	digest, known := m.values[voted{e.Slot, e.Ballot}]
	switch {
	case known && digest != digestOf(e):
		return fmt.Errorf("slot %d has another value than was proposed under ballot %v", e.Slot, e.Ballot)
	case !known && e.Ballot.Replica != 0:
		return fmt.Errorf("slot %d has a value of ballot %v that nobody has proposed to this member", e.Slot, e.Ballot)
	}
	return nil
}

func (s *memberSeen) check(prefix int) error {
	through := map[paxos.Ballot]paxos.Slot{}
	for _, m := range s.sent {
		if m.position > prefix {
			break
		}
		switch {
		case m.incarnation.Nonce != s.id.Incarnation.Nonce:
			return fmt.Errorf("its incarnation is %v, it spoke as %v", s.id.Incarnation, m.incarnation)
		case (m.vote || m.stored) && !s.id.HasLog():
			return errors.New("it has voted, and has no log")
		case m.vote && s.recovering:
			return errors.New("it has voted, and recovers")
		case m.vote && s.id.Incarnation.Epoch < m.incarnation.Epoch:
			return fmt.Errorf("its incarnation is %v, it voted as %v", s.id.Incarnation, m.incarnation)
		case m.vote && s.promised.Less(m.ballot):
			return fmt.Errorf("its promise is %v, it has given %v", s.promised, m.ballot)
		}
		if m.through > 0 {
			through[m.ballot] = max(through[m.ballot], m.through)
		}
	}
	for ballot, last := range through {
		for slot := s.base + 1; slot <= last; slot++ {
			if h, ok := s.entries[slot]; !ok || h.ballot.Less(ballot) && !h.chosen {
				return fmt.Errorf("slot %d, which it accepted under %v, is not there (it has that of ballot %v)", slot, ballot, h.ballot)
			}
		}
	}
	return nil
}
