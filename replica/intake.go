package replica

import (
	"slices"
	"time"

	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica/internal/reuse"
	"diskv/replica/internal/sender"
)

// Dispatcher sees each request of an origin at the leader, before it gets a slot. It keeps the
// blocked commands, and proposes their attempts with [Replica.Attempt].
type Dispatcher interface {
	// Holds reports whether new requests must wait.
	Holds() bool
	// Screen may replace a command of another member, by another command or by an error reply.
	// It gets the command with its head, returns it without, and may see it more than once.
	Screen(command []byte) (replacement, refusal []byte)
	// Proposed follows the proposal of each command. last marks the end of a pipeline.
	Proposed(command []byte, last bool)
	// Enter begins a wait. The dispatcher must end it with [Replica.EndWait].
	Enter(w *Waiter)
	// Leave asks for the end of a wait; see [Replica.Leave].
	Leave(w *Waiter, expired bool)
	// Waiting reports whether there are waits. due means that the state may hold elements which
	// belong to them.
	Waiting() (some, due bool)
}

// SetDispatcher sets the dispatcher. [Replica.Await] needs one at every member.
func (r *Replica) SetDispatcher(d Dispatcher) { r.intake.dispatcher = d }

// intake is the leader's end of the streams in which origins send their requests; package sender is the
// other end. The table of origins executes only the next number, so a gap would make the leader propose all
// later commands in vain. The intake therefore takes the messages of a round strictly in order. At a gap, or
// when the leader drops a command, it ends the round, and the origin repeats everything in the next one.
type intake struct {
	self       paxos.ReplicaID
	dispatcher Dispatcher
	// streams has one entry for each origin that this leader has heard. An ended one stays, so
	// that a late copy of a message cannot begin its round again.
	streams []*stream
	queue   []arrival
	bytes   int           // of queue
	sweepAt time.Duration // see abandonedUploads
}

// stream is the leader's end of one round of an origin.
type stream struct {
	paxos.Stream // of the next message to the origin
	member       paxos.ReplicaID
	requests     uint64 // number of messages from the origin in this round
	ended        bool
	heardAt      time.Duration
	waiters      map[uint64]*Waiter
	notices      []paxos.Notice
	owesAnswer   bool
}

// arrival is a request that the dispatcher has not seen yet.
type arrival struct {
	paxos.Request
	from  *stream // nil for a command without a number
	token Token   // of such a command
}

func (in *intake) add(a arrival) {
	in.queue = append(in.queue, a)
	in.bytes += len(a.Command)
}

// receive takes the next message of an origin. It ends the round instead if a message is missing, or
// if the leader refuses this one. serves reports whether clients of that member wait for the leader.
func (in *intake) receive(now time.Duration, from paxos.ReplicaID, m paxos.Requests, refuse bool) (serves bool) {
	s := in.streamOf(from, m.Stream)
	switch {
	case m.Round != s.Round || !s.ended && m.Seq < s.requests: // a late copy
		return false
	case s.ended || m.Seq > s.requests || refuse:
		in.endStream(s)
		return false
	}
	s.requests++
	s.heardAt, s.owesAnswer = now, s.owesAnswer || len(m.List) == 0
	for _, q := range m.List {
		in.add(arrival{Request: q, from: s})
	}
	return len(m.List) > 0 || len(s.waiters) > 0
}

// streamOf returns the newest round of an origin. A message of a later round begins it.
func (in *intake) streamOf(from paxos.ReplicaID, at paxos.Stream) *stream {
	i := slices.IndexFunc(in.streams, func(s *stream) bool { return s.Origin == at.Origin })
	switch {
	case i < 0:
		i, in.streams = len(in.streams), append(in.streams, nil)
	case at.Round > in.streams[i].Round:
		in.endStream(in.streams[i])
	default:
		return in.streams[i]
	}
	at.Seq = 0
	in.streams[i] = &stream{Stream: at, member: from, waiters: make(map[uint64]*Waiter)}
	return in.streams[i]
}

// endStream ends a round. Its origin repeats the commands, and fences the waits.
func (in *intake) endStream(s *stream) {
	s.ended = true
	s.owesAnswer = true
	s.notices = nil
	in.dropWaiters(s)
}

// endStreams ends the lasting rounds for which which is true.
func (in *intake) endStreams(which func(*stream) bool) {
	for _, s := range in.streams {
		if !s.ended && which(s) {
			in.endStream(s)
		}
	}
}

func everyStream(*stream) bool { return true }

// stepDown forgets all streams, because this member no longer leads.
func (in *intake) stepDown() {
	in.endStreams(everyStream)
	in.streams = nil
}

// dropSilent drops the waits of members that have been silent for a time. Nobody could deliver their elements.
func (in *intake) dropSilent(now, silence time.Duration) {
	in.endStreams(func(s *stream) bool { return len(s.waiters) > 0 && s.member != in.self && now >= s.heardAt+silence })
}

// abandonedUploads returns the commands that end the uploads of origins that have been silent for a
// timeout. Their pieces would take memory until the member's next process registers.
func (in *intake) abandonedUploads(now, timeout time.Duration, t *origin.Table) (drops [][]byte) {
	if now < in.sweepAt {
		return nil
	}
	in.sweepAt = now + timeout/4
	for member := range t {
		p := t.Progress(member)
		heard := func(s *stream) bool { return s.Origin == uint64(t[member].ID) && now < s.heardAt+timeout }
		if p.Length > 0 && !slices.ContainsFunc(in.streams, heard) {
			drops = append(drops, dropUpload(t[member].ID, p.Upload))
		}
	}
	return drops
}

// noticesDue reports whether an origin is owed a message.
func (in *intake) noticesDue() bool {
	return slices.ContainsFunc(in.streams, func(s *stream) bool { return s.owesAnswer })
}

// nextNotices completes the message that tells an origin about its waits and its round.
func (s *stream) nextNotices() paxos.Notices {
	m := paxos.Notices{Stream: s.Stream, Ended: s.ended, List: s.notices}
	s.Seq++
	s.notices, s.owesAnswer = nil, false
	return m
}

// onRequests takes a message of an origin at the leader.
func (r *Replica) onRequests(from paxos.ReplicaID, m paxos.Requests) {
	if !r.leading || m.Ballot != r.core.Promised() {
		return
	}
	// Repeated rounds may pile up more than all windows can hold.
	overflows := r.intake.bytes+r.proposals.bytes > max(r.opts.MaxQueueBytes, 2*r.Members().All().Size()*sender.WindowBytes)
	if r.intake.receive(r.now.Mono, from, m, r.suspect() || len(m.List) > 0 && overflows) {
		r.core.Serving(from)
	}
}

// sendNotices answers the origins that are owed a message.
func (r *Replica) sendNotices() {
	for _, s := range r.intake.streams {
		switch {
		case !s.owesAnswer:
		case s.member == r.id.Index:
			r.sender.OnNotices(new(r.senderFacts()), s.nextNotices())
		default:
			r.out.send(s.member, s.nextNotices())
		}
	}
}

// tickIntake ends the uploads and the waits of silent origins.
func (r *Replica) tickIntake() {
	in, now := &r.intake, r.now.Mono
	if !r.leading {
		in.sweepAt = now + r.opts.RequestTimeout
	}
	if t := r.machine.origins(); t != nil && !r.suspect() {
		for _, drop := range in.abandonedUploads(now, r.opts.RequestTimeout, t) {
			r.proposals.addRelayed(command{bytes: drop, since: now})
		}
	}
	in.dropSilent(now, r.opts.electionTimeout())
}

// intakeDue reports whether requests can enter the queue of proposals. The dispatcher looks at
// keys, so they wait for a paused command.
func (r *Replica) intakeDue() bool {
	in := &r.intake
	return len(in.queue) > 0 && !r.Paused() && (in.dispatcher == nil || !r.leading || !in.dispatcher.Holds())
}

// HasRequests reports whether the dispatcher has caused work for the next Output.
func (r *Replica) HasRequests() bool { return r.intakeDue() || r.intake.noticesDue() }

// takeIntake passes the arrived requests to the dispatcher and to the queue of proposals.
func (r *Replica) takeIntake() {
	if !r.intakeDue() {
		return
	}
	in := &r.intake
	for i := range in.queue {
		switch a := &in.queue[i]; {
		case a.from != nil && a.from.ended:
		case a.Kind >= paxos.RequestWait:
			in.stepWaiter(a.from, a.Request, r.sender.TokenOfWait(a.Wait))
		default:
			r.proposeArrival(a, i+1 == len(in.queue) || in.queue[i+1].Kind != paxos.RequestNext)
		}
	}
	in.queue, in.bytes = reuse.Emptied(in.queue), 0
}

// proposeArrival queues a request for the log. last marks the end of its pipeline.
func (r *Replica) proposeArrival(a *arrival, last bool) {
	if a.from == nil {
		r.proposeEntry(a, last)
		return
	}
	if b, steps := origin.ReadBundle(a.Command); steps > 0 {
		r.proposeBundle(a, b, steps)
	} else if p, piped := origin.ReadPipeline(a.Command); piped {
		r.proposeEach(*a, p.Unpack(nil, make([]byte, p.UnpackedBytes())), last)
	} else {
		r.proposeEntry(a, last)
	}
}

// proposeEntry is proposeArrival for one command.
func (r *Replica) proposeEntry(a *arrival, last bool) {
	d, follows := r.intake.dispatcher, a.Kind == paxos.RequestNext
	h, body, _ := origin.Cut(a.Command)
	switch {
	case a.from == nil && follows:
		r.ProposeNext(a.token, a.Command)
	case a.from == nil:
		r.Propose(a.token, a.Command)
	default:
		if d != nil && h.Kind == origin.Command && a.from.member != r.id.Index {
			a.Command = screen(d, a.Command)
			h, body, _ = origin.Cut(a.Command)
		}
		screenUpload(d, a, h, body)
		r.proposals.addRelayed(command{bytes: a.Command, since: r.now.Mono, follows: follows, awaitedBy: paxos.Only(a.from.member)})
	}
	if d != nil && r.proposals.refusal == 0 && (a.from == nil || h.Kind == origin.Command) {
		d.Proposed(body, last)
	}
}

// proposeBundle is proposeArrival for a run.
func (r *Replica) proposeBundle(a *arrival, b origin.Bundle, steps int) {
	if r.intake.mustUnpack(a.from, b) {
		r.proposeEach(*a, slices.AppendSeq(make([][]byte, 0, steps), b.Entries()), true)
		return
	}
	r.proposals.addRelayed(command{bytes: b, steps: steps, since: r.now.Mono, awaitedBy: paxos.Only(a.from.member)})
}

// proposeEach is proposeArrival for the entries of a request, one by one.
func (r *Replica) proposeEach(a arrival, entries [][]byte, last bool) {
	for i, entry := range entries {
		a.Command = entry
		r.proposeEntry(&a, last && i == len(entries)-1)
		a.Kind = paxos.RequestNext
	}
}

// mustUnpack reports whether the dispatcher may put an attempt between the steps of a run, or replaces one of them.
func (in *intake) mustUnpack(from *stream, b origin.Bundle) bool {
	d := in.dispatcher
	if d == nil {
		return false
	}
	if some, _ := d.Waiting(); some {
		return true
	}
	if from.member == in.self {
		return false
	}
	for entry := range b.Entries() {
		if replacement, refusal := d.Screen(entry); replacement != nil || refusal != nil {
			return true
		}
	}
	return false
}

// screen returns the entry that the dispatcher wants in the place of a member's. A refusal goes through the log
// too, because an earlier leader may have proposed the command itself.
func screen(d Dispatcher, entry []byte) []byte {
	switch replacement, refusal := d.Screen(entry); {
	case refusal != nil:
		return origin.Refuse(entry, refusal, false)
	case replacement != nil:
		return origin.Replace(entry, replacement)
	}
	return entry
}

// UploadScreen is a [Dispatcher] that may refuse commands in pieces, which it cannot read.
type UploadScreen interface {
	// ScreenUpload returns an error reply, or nil.
	ScreenUpload() (refusal []byte)
}

// screenUpload lets the dispatcher refuse a step of an upload. The upload then ends at once, and
// its Whole carries the reason. A leader's own uploads take part, because they may fill its disk.
func screenUpload(d Dispatcher, a *arrival, h origin.Head, body []byte) {
	screen, screens := d.(UploadScreen)
	if !screens || h.Kind < origin.Upload {
		return
	}
	number := h.Number
	if h.Kind == origin.Whole {
		number = origin.ReadEnding(body).Upload
	}
	switch refusal := screen.ScreenUpload(); {
	case refusal == nil || sender.ForGood(number):
	case h.Kind == origin.Whole:
		a.Command = h.Append(nil, origin.Ending{Upload: number, Refusal: refusal}.Append(nil))
	default:
		a.Command = dropUpload(h.Origin, number)
	}
}

// dropUpload returns the command that ends an upload.
func dropUpload(id origin.ID, number uint64) []byte {
	return origin.Head{Kind: origin.Upload, Origin: id, Number: number}.Append(nil, nil)
}
