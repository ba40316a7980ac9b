package migrate

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// stream is the migration of the shards that one config moves here from one
// group.
type stream struct {
	config uint64
	from   shard.GroupID
	to     shard.GroupID
	ask    ask
	setup  setupCopy
	search search // used if the source was forfeited

	callOff callOff

	applied  []byte        // the stream's cursor in the group's log
	movedAt  time.Duration // time of its last change
	next     []byte        // cursor of the next question
	parts    []byte        // the received parts of the next chunk
	held     bool          // the first chunk of a batch waits for the programs of its source
	ended    bool          // the last chunk has been proposed
	proposed []proposal    // the chunks that are proposed and not yet applied

	chunkBytes int           // the size of the next chunk; all its parts need the same
	askedAt    time.Duration // time of the last question for a new chunk
	wanting    bool          // the stream has asked for a batch, and has none of it yet
	offered    kv.ShardSize  // with the last question for a batch
	batch      batchProgress
	latency    latency // from the question for a chunk to its effect

	refusal error // of the last chunk
}

// proposal is a chunk on its way through the log.
type proposal struct {
	end   []byte // cursor
	bytes int64
	begun time.Duration // time of its question, or of its arrival if it had to be frozen first
}

// batchProgress describes the batch that arrives now.
type batchProgress struct {
	askedAt, arrivedAt time.Duration // of its first chunk
	bytes              int64         // so far
}

// Limits of the pause between two questions for a missing chunk. The first
// pause is short, because nobody serves the shards of a frozen batch until they
// arrive.
const (
	pullBackoffMin = 5 * time.Millisecond
	pullBackoffMax = 200 * time.Millisecond
)

// stepStreams asks for further chunks of each stream, up to the window.
func (m *Mover) stepStreams() {
	m.streams = slices.DeleteFunc(m.streams, func(s *stream) bool {
		ended := !slices.ContainsFunc(m.state.Incoming, s.is)
		if ended {
			m.forget(&s.ask)
			m.forget(&s.callOff.ask)
			s.callOff = callOff{} // nobody waits for it
		}
		return ended
	})
	for _, in := range m.state.Incoming {
		i := slices.IndexFunc(m.streams, func(s *stream) bool { return s.is(in) })
		if i < 0 {
			i = len(m.streams)
			m.streams = append(m.streams, &stream{
				config: in.Config, from: in.From.ID, to: in.To, applied: in.Cursor, next: in.Cursor, movedAt: m.now,
			})
		}
		s := m.streams[i]
		s.observe(m.now, in.Cursor)
		servers := m.addressesOf(in.From)
		m.stepCallOff(&s.callOff, in, servers)
		hasSetup := m.hasSetup(s, servers)
		if hasSetup && m.mayPull(s) {
			m.pull(s, servers)
		}
		m.stepSearch(s, &in)
	}
}

// mayPull reports whether a stream may ask for more now.
func (m *Mover) mayPull(s *stream) bool {
	window := m.opts.Window
	if m.pace.yields(s.batch.bytes) {
		window = 1
	}
	if s.ended || s.held || s.callOff.pending() || len(s.proposed) >= window || !m.due(&s.ask) {
		return false
	}
	// The other group serves the shards of the next batch until they are wanted. So only they can wait, unless a disk is low.
	if !s.betweenBatches() {
		return !m.disk.Low
	}
	if m.onlyReports(s) {
		return true
	}
	capped := m.pace.received.overdrawn() && !s.wanting // a wanted batch may be frozen by now
	return !m.refusesBatches() && !capped && !m.awaitsInstalls(s)
}

// betweenBatches reports whether the next question of a stream is for a new batch.
func (s *stream) betweenBatches() bool {
	return len(s.parts) == 0 && kv.MigrationFormat.StartsBatch(s.next)
}

// is reports whether s belongs to an entry of the group's state.
func (s *stream) is(in kv.Incoming) bool {
	return s.config == in.Config && s.from == in.From.ID && s.to == in.To
}

// observe records the progress of the group's log. If the cursor is unexpected,
// or has not moved for a long time, the stream restarts from it.
func (s *stream) observe(now time.Duration, cursor []byte) {
	moved := !bytes.Equal(cursor, s.applied)
	if moved {
		s.applied, s.movedAt = cursor, now
	}
	at := slices.IndexFunc(s.proposed, func(p proposal) bool { return bytes.Equal(p.end, cursor) })
	switch {
	case moved && at >= 0:
		s.latency.add(now - s.proposed[at].begun)
		s.proposed = s.proposed[at+1:]
	case moved, len(s.proposed) > 0 && now >= s.movedAt+effectTimeout:
		s.next = cursor
		s.ended = false
		s.proposed = nil
		s.movedAt = now
		s.parts = nil
	}
}

// pull asks for the next part of a chunk. The parts may come from different
// members.
func (m *Mover) pull(s *stream, servers []string) {
	start, offset := s.next, len(s.parts)
	if offset == 0 {
		s.chunkBytes = m.pace.chunkBytes(m.opts.ChunkBytes, s.batch.bytes, s.latency)
		s.askedAt = m.now
		s.wanting = kv.MigrationFormat.StartsBatch(start)
	}
	args := [][]byte{word("DISKV.PULL"), number(s.config), number(s.to), start, number(s.chunkBytes), number(offset), number(m.state.Config.Lineage)}
	args = append(args, number(int(m.level)))
	reporting := m.onlyReports(s)
	if m.measured != nil {
		free := m.offer(s)
		if s.betweenBatches() {
			s.offered = free
		}
		args = append(args, strconv.AppendInt(nil, free.Whole, 10), strconv.AppendInt(nil, free.Resident, 10))
		if free.OfDisk {
			args = append(args, word("DISK"))
		}
		if free.Heap != 0 {
			args = append(args, word("HEAP"), strconv.AppendInt(nil, free.Heap, 10))
		}
		if s.callOff.arrival.Heir {
			args = append(args, word("SEALED"))
		}
	}
	m.send(&s.ask, servers, func(v resp.Value, err error) {
		// A call-off may have overtaken the question. Its thaw empties the batch, and the source then knows the cursor no more.
		outdated := !bytes.Equal(start, s.next)
		if gone(err, s.from) && !outdated {
			m.restartStream(s, servers)
			return
		}
		if err != nil || outdated || offset != len(s.parts) {
			m.backOff(&s.ask, pullBackoffMin, pullBackoffMax)
			return
		}
		if reporting { // the batch was frozen before the group filled up
			m.repeatAfter(&s.ask, starvedInterval)
			return
		}
		part, more, ok := readPart(v, offset)
		if ok && more {
			s.parts = append(s.parts, part...)
			m.repeatAfter(&s.ask, 0)
			return
		}
		chunk := part
		if offset > 0 {
			chunk, s.parts = append(s.parts, part...), nil
		}
		head, err := kv.MigrationFormat.ReadChunkHead(chunk)
		if err != nil || head.Config != s.config || head.From != s.from || head.To != s.to || !bytes.Equal(head.Start, start) {
			m.backOff(&s.ask, pullBackoffMax, effectTimeout)
			return
		}
		clock := readClock(v, m.now)
		s.refusal = m.check(chunk)
		if s.refusal != nil {
			m.backOff(&s.ask, pullBackoffMax, effectTimeout)
			return
		}
		m.repeatAfter(&s.ask, 0)
		if kv.MigrationFormat.StartsBatch(start) {
			s.wanting = false
			s.batch = batchProgress{askedAt: s.askedAt, arrivedAt: m.now}
		}
		if !m.sharing() || !kv.MigrationFormat.StartsBatch(start) {
			m.install(s, chunk, &head, clock)
			return
		}
		// The batch is frozen, so the source has every function and user that its keys have met. A
		// source without a leader must not keep the shards from anybody.
		s.held = true
		m.CatchUpOn(SharedTopics(m.programs), []shard.Group{{ID: s.from, Servers: servers}}, func(bool) {
			s.held = false
			if bytes.Equal(start, s.next) {
				m.install(s, chunk, &head, clock)
			}
		})
	}, args...)
}

// check returns an error if a chunk has an inconsistent value. The state refuses such a chunk itself. The stream
// then restarts at that chunk, and this check finds the reason.
func (m *Mover) check(chunk []byte) error {
	if m.measured == nil {
		return nil
	}
	return m.measured.Shards().CheckChunk(chunk)
}

// install proposes the next chunk of a stream.
func (m *Mover) install(s *stream, chunk []byte, head *kv.ChunkHead, clock sourceClock) {
	if clock.logTime != 0 {
		kv.MigrationFormat.RedateChunk(chunk, clock.logTime+int64(m.now-clock.heardAt))
	}
	m.propose(kv.MigrationFormat.AppendInstall(nil, s.config, s.from, chunk))
	if len(s.proposed) == 0 {
		s.movedAt = m.now
	}
	s.proposed = append(s.proposed, proposal{end: head.Next, bytes: int64(len(chunk)), begun: max(s.askedAt, s.batch.arrivedAt)})
	s.next, s.ended = head.Next, head.Last
	s.batch.bytes += int64(len(chunk))
	m.disk.recent += int64(len(chunk))
	m.pace.received.spend(int64(len(chunk)))
	if kv.MigrationFormat.StartsBatch(s.next) {
		s.ask.at = m.pace.restUntil(m.now, s.batch.askedAt, m.now-s.batch.arrivedAt, s.batch.bytes)
		s.batch = batchProgress{}
	}
}

// refusedChunk describes a stream whose source sends a broken value, or returns "".
func (m *Mover) refusedChunk() string {
	for _, s := range m.streams {
		if s.refusal != nil {
			return fmt.Sprintf("the shards of config %d wait, because group %d sends an inconsistent value (%v): run diskvlog verify on its members, and stop a faulty one",
				s.config, s.from, s.refusal)
		}
	}
	return ""
}

// Gone returns the error text of a group that no longer keeps a batch.
func Gone(id shard.GroupID) string {
	return fmt.Sprintf("%s %d no longer has these shards", codeGone, id)
}

// ChunkRefusal returns the error text of a group that has a batch, but no chunk for a request. [Gone] lets the receiver give the
// shards up, so it is only for a cursor of another incarnation of the group.
func ChunkRefusal(id shard.GroupID, err error) string {
	if errors.Is(err, kv.ErrUnreadableShards) {
		return "IOERR " + err.Error()
	}
	return Gone(id)
}

// gone reports whether an error is that of [Gone] from the expected group.
// Another group may have taken over the address.
func gone(err error, id shard.GroupID) bool { return err != nil && err.Error() == Gone(id) }

// restartStream restarts a stream when the source does not know its cursor. One of
// the two groups has started anew from a survivor. If the source does not know
// the stream at all, the shards are lost and restart empty.
func (m *Mover) restartStream(s *stream, servers []string) {
	m.repeatAfter(&s.ask, effectTimeout)
	s.next = s.applied
	s.ended = false
	s.proposed = nil
	s.parts = nil
	var sources []kv.Source
	if len(s.applied) > 0 {
		all := []shard.Range{{Last: shard.Count - 1}}
		sources = []kv.Source{{Config: s.config, From: shard.Group{ID: s.from, Servers: servers}, To: s.to, Shards: all}}
	}
	m.propose(kv.MigrationFormat.AppendRedirect(nil, s.config, s.from, s.to, sources))
}
