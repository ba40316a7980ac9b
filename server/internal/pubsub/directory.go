package pubsub

import (
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/state/audience"
	"diskv/paxos"
)

// Directory has the numbers of subscribers of all topics in the group. Any
// goroutine may use it.
//
// A script gets these numbers with its stamp, and cannot wait for a question to the other members. So each
// member sends its own counts to all others, and confirms a new subscription when they have
// acknowledged it. The counts travel in a stream of numbered updates, one at a time, and [Directory.Renew]
// repeats a lost one. A receiver that lacks the beginning of a stream gets a new one, with all topics.
// The subscribers of a member that is gone do not count, as for a plain PUBLISH.
type Directory struct {
	// Calls has those of this member. It acknowledges a new subscriber when the earlier ones have ended.
	Calls Calls

	link    Link
	joined  func()                  // a peer has begun a stream, as after its start
	summary atomic.Pointer[summary] // nil before the first renewal
	habits  habits

	mu       sync.RWMutex
	own      map[audience.Topic]int64
	changes  uint64                   // the rises of own
	flushing bool                     // a timer will send the counts that have fallen
	channels map[audience.Topic]int64 // of all members
	patterns map[string]int64         // of all members
	index    patternIndex             // of patterns
	peers    []*peer
	heard    chan struct{} // closed at the next update; nil: nobody waits
}

// Link connects a directory to the other members.
type Link interface {
	// SendNote never blocks. Notes keep their order, and may be lost.
	SendNote(to uint8, note []byte)
	Uptime() time.Duration
}

// peer is another member of a directory.
type peer struct {
	index uint8
	heard time.Duration // uptime of its last update
	gone  bool
	late  bool // has kept somebody waiting in vain, so nobody waits for it
	cut   bool // had no connection at the last renewal

	// From the peer.
	received position
	held     bool // the acknowledgement of that update waits for calls
	counts   map[audience.Topic]int64
	complete bool // counts has all topics
	outdated bool // see directory_trust.go

	// To the peer.
	sent      update // the last one with a position
	unacked   bool
	dirty     map[audience.Topic]struct{} // have changed since
	covered   uint64                      // the changes that the peer knows with sent
	confirmed uint64                      // the changes that it has acknowledged
}

const (
	// RenewalInterval is the time between two calls of [Directory.Renew].
	RenewalInterval = 250 * time.Millisecond
	// patience is the longest wait for a peer, and the silence after which one without a connection is gone.
	patience = 2 * RenewalInterval
	// waitStep is the time between two looks at the peers during a wait.
	waitStep = RenewalInterval / 10
	// maxSilence is the silence after which any peer is gone.
	maxSilence = 3 * time.Second
	// fallDelay is the time for which a count that has fallen waits to share an update. A script at another member counts
	// too many until then.
	fallDelay = 2 * time.Millisecond
	// updateBytes is the size at which an update is full.
	updateBytes = 16 << 10
)

// NewDirectory returns the directory of a member, which follows the subscriptions in its broker. The broker
// must not be in use yet. The first renewal must precede any stamp.
func NewDirectory(b *Broker, link Link) *Directory {
	b.directory = &Directory{link: link, own: map[audience.Topic]int64{}, channels: map[audience.Topic]int64{}, patterns: map[string]int64{}}
	b.directory.joined = b.keeper.noteJoined
	b.directory.habits.seed = maphash.MakeSeed()
	return b.directory
}

// Renew names the other members and those with a connection, and sends each a sign of life.
func (d *Directory) Renew(others, connected paxos.Members) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.link.Uptime()
	for id := range others.All() {
		if d.peer(uint8(id)) == nil {
			d.peers = append(d.peers, &peer{index: uint8(id), heard: now})
		}
	}
	d.distrustSilent(now)
	isolated := d.isolated(now)
	for _, p := range d.peers {
		if isolated { // its silence begins to count when this member is back
			p.heard = now - trustTime
		}
		id, silence := paxos.ReplicaID(p.index), now-p.heard
		if !others.Has(id) || silence > maxSilence || silence > patience && !connected.Has(id) {
			d.forget(p)
			*p = peer{index: p.index, heard: p.heard, gone: true}
		} else if p.sent.at.stream == 0 && !p.gone {
			d.beginStream(p)
		}
	}
	d.peers = slices.DeleteFunc(d.peers, func(p *peer) bool { return !others.Has(paxos.ReplicaID(p.index)) })
	for _, p := range d.peers {
		p.cut = !connected.Has(paxos.ReplicaID(p.index))
		if len(p.dirty) > 0 && !p.unacked {
			d.nextUpdate(p)
		}
		d.send(p, p.unacked)
	}
	d.summarize()
}

func (d *Directory) peer(index uint8) *peer {
	if i := slices.IndexFunc(d.peers, func(p *peer) bool { return p.index == index }); i >= 0 {
		return d.peers[i]
	}
	return nil
}

// Receive takes an update of another member, and drops any other note.
func (d *Directory) Receive(from uint8, note []byte) {
	u, err := decodeUpdate(note)
	if err != nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.peer(from)
	if p == nil {
		return
	}
	now := d.link.Uptime()
	d.distrustSilent(now)
	p.heard = now
	p.gone = false
	if len(p.counts) <= fewTopics {
		d.askAnew(p)
	}
	rises := d.take(p, &u)
	due := d.acknowledge(p, u.ack)
	d.summarize() // before the acknowledgement leaves
	if rises {
		p.held = d.Calls.AfterPresent(func() { d.release(p, u.at) })
	}
	if due || u.at.number > 0 && !p.held {
		d.send(p, due)
	}
	if d.heard != nil {
		close(d.heard)
		d.heard = nil
	}
}

// release sends the held acknowledgement of an update.
func (d *Directory) release(p *peer, at position) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p.held && p.received == at {
		p.held = false
		d.send(p, false)
	}
}

// take applies the counts of an update, if it is the next one. It returns true if one of them rises.
func (d *Directory) take(p *peer, u *update) (rises bool) {
	if u.at.number == 1 && u.at.stream != p.received.stream {
		d.joined()
		d.forget(p)
		p.received = position{stream: u.at.stream}
		p.counts = map[audience.Topic]int64{}
		p.complete = false
		p.outdated = false
	}
	if p.counts == nil || u.at != (position{p.received.stream, p.received.number + 1}) {
		return false
	}
	p.received, p.complete = u.at, p.complete || u.last
	p.held = false
	_ = audience.ReadCounts(u.counts, func(kind audience.Kind, id []byte, count int64) { // decodeUpdate has checked them
		t := audience.Topic{Kind: kind, ID: string(id)}
		rises = rises || count > p.counts[t]
		d.set(p.counts, t, count)
	})
	return rises
}

// acknowledge takes the position up to which a peer has this member's updates. It reports whether
// an update is due.
func (d *Directory) acknowledge(p *peer, ack position) (due bool) {
	has := uint64(0)
	if ack.stream == p.sent.at.stream {
		has = ack.number
	}
	switch {
	case p.sent.at.stream == 0, has+1 < p.sent.at.number, has < p.sent.at.number && !p.unacked, p.late && has == 0 && len(p.dirty) > 0:
		// It has lost updates, or asks anew. It trusts the new stream at once, so the next subscriptions must wait for it.
		p.late = false
		d.beginStream(p)
		return true
	case ack != p.sent.at:
		return false
	}
	p.unacked, p.confirmed = false, p.covered
	p.late = p.late && !p.sent.last
	if len(p.dirty) > 0 {
		d.nextUpdate(p)
	}
	return p.unacked
}

// set changes a count in the table of one member, and in the totals.
func (d *Directory) set(table map[audience.Topic]int64, t audience.Topic, count int64) {
	change := count - table[t]
	addTo(table, t, change)
	if t.Kind != audience.Pattern {
		addTo(d.channels, t, change)
		return
	}
	before := d.patterns[t.ID]
	addTo(d.patterns, t.ID, change)
	switch after := before + change; {
	case before == 0 && after > 0:
		d.index.add(t.ID)
	case before > 0 && after == 0:
		d.index.remove(t.ID)
	}
}

func addTo[K comparable](counts map[K]int64, key K, change int64) {
	counts[key] += change
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// forget removes the subscribers of a peer.
func (d *Directory) forget(p *peer) {
	for t := range p.counts {
		d.set(p.counts, t, 0)
	}
}

// beginStream prepares the first update of a stream with all own topics.
func (d *Directory) beginStream(p *peer) {
	p.sent.at, p.covered, p.confirmed = position{stream: 1 + rand.Uint64()>>1}, 0, 0
	p.dirty = make(map[audience.Topic]struct{}, len(d.own))
	for t := range d.own {
		p.dirty[t] = struct{}{}
	}
	d.nextUpdate(p)
}

// nextUpdate prepares an update with changed topics.
func (d *Directory) nextUpdate(p *peer) {
	p.sent.at.number++
	p.sent.counts, p.unacked = nil, true
	for t := range p.dirty {
		if len(p.sent.counts) >= updateBytes {
			break
		}
		p.sent.counts = audience.AppendCount(p.sent.counts, t, d.own[t])
		delete(p.dirty, t)
	}
	p.sent.last = len(p.dirty) == 0
	if p.sent.last {
		p.covered, p.dirty = d.changes, map[audience.Topic]struct{}{} // a map that was large stays slow
	}
}

// send acknowledges the updates of a peer, with or without this member's last one.
func (d *Directory) send(p *peer, withCounts bool) {
	var u update
	if withCounts {
		u = p.sent
	}
	u.ack = p.received
	if p.held {
		u.ack.number--
	}
	d.link.SendNote(p.index, u.encode())
}

// setOwn records the number of a topic's subscribers at this member.
func (d *Directory) setOwn(t audience.Topic, count int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	rises := count > d.own[t]
	d.set(d.own, t, count)
	if rises {
		d.changes++
	}
	d.summarize()
	for _, p := range d.peers {
		if !p.gone {
			p.dirty[t] = struct{}{}
		}
	}
	switch {
	case rises:
		d.sendChanges()
	case !d.flushing && len(d.peers) > 0:
		d.flushing = true
		time.AfterFunc(fallDelay, d.flush)
	}
}

func (d *Directory) flush() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.flushing = false
	d.sendChanges()
}

// sendChanges sends an update to each peer that lacks a change, unless one is on its way.
func (d *Directory) sendChanges() {
	for _, p := range d.peers {
		if len(p.dirty) > 0 && !p.unacked {
			d.nextUpdate(p)
			d.send(p, true)
		}
	}
}

// AwaitKnown waits until the scripts at all members count the present subscriptions of this one. A silent member delays
// that once.
func (d *Directory) AwaitKnown() {
	d.mu.RLock()
	changes := d.changes
	d.mu.RUnlock()
	d.Calls.AwaitPresent()
	d.await(func(p *peer) bool { return p.confirmed < changes })
}

// await waits until no peer is behind, apart from those that are gone or late. A peer without a connection has
// probably stopped, so it gets only one renewal. A silence before the call counts as part of the wait.
func (d *Directory) await(behind func(*peer) bool) {
	tick := time.NewTicker(waitStep)
	defer tick.Stop()
	for waited := time.Duration(0); ; {
		d.mu.Lock()
		waits := false
		for _, p := range d.peers {
			if !p.gone && !p.late && behind(p) {
				p.late = waited >= patience || p.cut && waited >= RenewalInterval || waited > 0 && p.hasLostTrust(d.link.Uptime())
				waits = waits || !p.late
			}
		}
		if waits && d.heard == nil {
			d.heard = make(chan struct{})
		}
		heard := d.heard
		d.mu.Unlock()
		if !waits {
			return
		}
		select {
		case <-heard:
		case <-tick.C:
			waited += waitStep
		}
	}
}

// Count returns the receivers of channels in the group. It may wait for a member that has just come.
func (d *Directory) Count(channels []audience.Uncounted, match func(pattern, name []byte) bool) []audience.Receivers {
	d.awaitCounts()
	counts := make([]audience.Receivers, len(channels))
	for i, c := range channels {
		counts[i] = d.count(c, match)
	}
	return counts
}

func (d *Directory) count(c audience.Uncounted, match func(pattern, name []byte) bool) audience.Receivers {
	type candidate struct {
		pattern     []byte
		subscribers int64
	}
	var candidates []candidate
	d.mu.RLock()
	receivers := audience.Receivers{Direct: d.channels[audience.TopicOf(c.Kind, c.Name)]}
	if c.Kind == audience.Channel {
		for pattern := range d.index.candidates(c.Name) {
			candidates = append(candidates, candidate{pattern, d.patterns[string(pattern)]})
		}
	}
	d.mu.RUnlock() // patterns may take long to match
	for _, p := range candidates {
		if match(p.pattern, c.Name) {
			receivers.AddPattern(p.pattern, p.subscribers)
		}
	}
	return receivers
}
