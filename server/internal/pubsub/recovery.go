package pubsub

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/internal/sys/iolock"
	"diskv/kv"
)

// Recovery gets the messages that have missed a member from the other members; package resume has the rules. A message that nobody has
// any more ends the subscriptions. So does a long time without a majority, because the member could not learn what it misses.
// Any goroutine may use it.
type Recovery struct {
	broker *Broker
	peers  Peers

	asking iolock.Mutex // held while the ring catches up, so that subscribers share the question
}

// Peers reaches the other members of the group and of the cluster. Package route describes the methods.
type Peers interface {
	Siblings() []string
	OtherGroups() []string
	Answering(addrs []string) []string
	AskMembers(addrs []string, args [][]byte) []resp.Value
	AskPatiently(addr string, args [][]byte) resp.Value
	LacksMajority() bool
	ReachesMajority() bool
}

// fetchBytes is the size at which a reply with messages is full.
const fetchBytes = 1 << 20

// NewRecovery returns the recovery of a member. The broker must not be in use yet.
func NewRecovery(b *Broker, peers Peers) *Recovery {
	b.recovery = &Recovery{broker: b, peers: peers}
	return b.recovery
}

// Run watches the other members while this one has subscribers, until done closes.
func (r *Recovery) Run(done <-chan struct{}) {
	var alone time.Duration
	for {
		select {
		case <-time.After(resume.TickInterval): // no ticker, because each sighting needs its whole second
		case <-done:
			return
		}
		wanted := r.watch()
		if !wanted || !r.peers.LacksMajority() {
			alone = 0
			continue
		}
		alone += resume.TickInterval
		if alone > resume.KeepTime {
			alone = 0
			r.broker.locked(r.broker.keeper.dropDirect)
		}
	}
}

// watch fetches the overdue messages. It returns false if nobody needs any.
func (r *Recovery) watch() (wanted bool) {
	b, k := r.broker, r.broker.keeper
	b.locked(func() {
		wanted = k.recovers.Load() && k.hasSubscribers()
		if !wanted {
			k.watches.Store(false)
		}
	})
	if !wanted {
		return false
	}
	r.CatchUp()
	seen, witnesses := r.askSightings()
	var overdue []resume.ID
	b.locked(func() { overdue = k.ring.Overdue(seen) })
	for _, id := range overdue {
		r.fetch(id, witnesses)
		b.locked(func() { k.lose(id) })
	}
	return true
}

// CatchUp brings the ring as far as those of the other members, unless this member watches them already. What it lacks until then is
// older than the next subscription. A subscriber that resumes may still need it, so CatchUp fetches what it can.
func (r *Recovery) CatchUp() { r.begin(true) }

// Begin is [Recovery.CatchUp] before the confirmation of a new subscriber, who must get no older message.
func (r *Recovery) Begin() { r.begin(false) }

func (r *Recovery) begin(fetches bool) {
	k := r.broker.keeper
	if !k.recovers.Load() || k.watches.Load() {
		return
	}
	r.asking.Lock()
	defer r.asking.Unlock()
	if !k.watches.Load() {
		r.reachOthers(fetches && r.broker.Listens())
		k.watches.Store(true)
	}
}

// fetchBefore fetches the earlier messages of a publisher that has moved. Its turn does not name their source.
func (r *Recovery) fetchBefore(turn resume.Turn) {
	r.asking.Lock()
	defer r.asking.Unlock()
	var skips bool
	r.broker.locked(func() { skips = r.broker.keeper.turns.Skips(turn) })
	if skips {
		r.reachOthers(true)
	}
}

// reachOthers brings each source as far as any other member has it now.
func (r *Recovery) reachOthers(fetches bool) {
	k := r.broker.keeper
	seen, witnesses := r.askSightings()
	for _, s := range seen {
		if fetches {
			r.fetch(s.Latest, witnesses)
		}
		r.broker.locked(func() { k.reach(s) })
	}
}

// askSightings returns what the other members know of the sources that this one gets, and those who have answered.
func (r *Recovery) askSightings() (seen []resume.Sighting, witnesses []string) {
	siblings, ownLog := r.peers.Siblings(), resume.LogOf(r.broker.keeper.incarnation.Load())
	addrs := slices.Concat(siblings, r.peers.OtherGroups())
	for i, reply := range r.peers.AskMembers(addrs, resp.Words("DISKV.MEMBER SIGHTINGS")) {
		sightings, err := resume.ParseSightings(reply.Str)
		if reply.Kind != resp.KindBulk || err != nil {
			continue
		}
		witnesses = append(witnesses, addrs[i])
		for _, s := range sightings {
			if source := s.Latest.Source; source != ownLog && (i < len(siblings) || source.CrossesGroups()) {
				seen = append(seen, s)
			}
		}
	}
	return seen, witnesses
}

// fetchFromAll is fetch for a hole that a later message has revealed. Its sender may still count as silent, as just after a partition.
func (r *Recovery) fetchFromAll(id resume.ID) {
	all := slices.Concat(r.peers.Siblings(), r.peers.OtherGroups())
	answering := r.peers.Answering(slices.Clone(all))
	silent := slices.DeleteFunc(all, func(addr string) bool { return slices.Contains(answering, addr) })
	r.fetch(id, slices.Concat(answering, silent))
}

// fetch delivers the messages of a source up to id, as far as some members still have them. A publisher that has moved may have earlier
// messages in other sources, which come first.
func (r *Recovery) fetch(id resume.ID, addrs []string) {
	if waits := r.fetchSource(id, addrs, inTurn); !waits {
		return
	}
	seen, witnesses := r.askSightings()
	for advanced := true; advanced; {
		advanced = false
		for _, s := range seen {
			before := r.latest(s.Latest.Source)
			r.fetchSource(s.Latest, witnesses, inTurn)
			after := r.latest(s.Latest.Source)
			advanced = advanced || after != before
		}
	}
	r.fetchSource(id, addrs, anyTurn) // the missing turns were refused, or are lost
}

// turnRule says whether a fetched message waits for the earlier ones of its publisher.
type turnRule bool

const inTurn, anyTurn turnRule = true, false

// fetchSource is fetch within one source. It returns true if it has stopped at a message that waits.
func (r *Recovery) fetchSource(id resume.ID, addrs []string, rule turnRule) (waits bool) {
	latest := r.latest(id.Source)
	for len(addrs) > 0 && latest.Before(id.Seq) && !waits {
		reply := r.peers.AskPatiently(addrs[0], [][]byte{[]byte("DISKV.MEMBER"), []byte("MESSAGES"), latest.Append(nil)})
		waits = r.take(reply, rule)
		before := latest
		latest = r.latest(id.Source)
		if latest == before {
			addrs = addrs[1:]
		}
	}
	return waits && latest.Before(id.Seq)
}

func (r *Recovery) latest(source resume.Source) (id resume.ID) {
	r.broker.locked(func() { id = r.broker.keeper.ring.Latest(source) })
	return id
}

// AppendSightings appends the reply to DISKV.MEMBER SIGHTINGS, and keeps the messages of the next seconds for the member that asks.
//
// A member whose messages reach no majority leaves out its own. They may wait for longer than it keeps them, and have no count yet.
func (r *Recovery) AppendSightings(dst []byte) []byte {
	k, reaches := r.broker.keeper, r.peers.ReachesMajority()
	r.broker.lock()
	defer r.broker.mu.Unlock()
	k.keep()
	seen := slices.DeleteFunc(k.ring.Sightings(), func(s resume.Sighting) bool { return !reaches && k.ring.IsOwn(s.Latest.Source) })
	return resp.AppendBulk(dst, resume.AppendSightings(nil, seen))
}

// messageFields is the number of elements for each message in the reply to DISKV.MEMBER MESSAGES: its label, PUBLISH or SPUBLISH, its
// channel and its payload. The ID from which they go on precedes them.
const messageFields = 4

// AppendMessages appends the reply to DISKV.MEMBER MESSAGES, which has the next kept messages behind id.
func (r *Recovery) AppendMessages(dst []byte, id resume.ID) []byte {
	r.broker.lock()
	defer r.broker.mu.Unlock()
	from, messages := r.broker.keeper.ring.Behind(id, fetchBytes)
	dst = resp.AppendArray(dst, 1+messageFields*len(messages))
	dst = resp.AppendBulk(dst, from.Append(nil))
	for _, m := range messages {
		dst = resp.AppendBulk(dst, m.Append(nil))
		dst = resp.AppendBulk(dst, commandOf(m.Shard))
		dst = append(dst, m.Body...)
	}
	return dst
}

func commandOf(shard bool) []byte {
	if shard {
		return []byte("SPUBLISH")
	}
	return []byte("PUBLISH")
}

// take delivers the messages of such a reply, and ignores any other. It returns true if it has stopped at a message that waits.
func (r *Recovery) take(reply resp.Value, rule turnRule) (waits bool) {
	if len(reply.Elems) == 0 {
		return false
	}
	from, err := resume.ParseID(reply.Elems[0].Str)
	if err != nil || from.Source < resume.FirstProcess {
		return false
	}
	b, k := r.broker, r.broker.keeper
	b.lock()
	defer b.mu.Unlock()
	k.ring.Skip(from)
	for fields := reply.Elems[1:]; len(fields) >= messageFields; fields = fields[messageFields:] {
		label, err := resume.ParseLabel(fields[0].Str)
		if err != nil || label.ID.Source != from.Source {
			return false
		}
		if !k.ring.Lacks(label.ID) {
			continue
		}
		if rule == inTurn && k.turns.Skips(label.Turn) {
			return true
		}
		p := kv.Publication{Scope: kv.ToCluster, Channel: fields[2].Str, Payload: fields[3].Str}
		if bytes.Equal(fields[1].Str, commandOf(true)) {
			p.Scope = kv.ToShard
		}
		b.deliver(&posted{Publication: p, label: label, at: push.Now()})
	}
	return false
}
