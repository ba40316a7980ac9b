package main

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/clienttag"
	"diskv/internal/state/origin"
	"diskv/kv"
)

// A batch is one slot of the log, with the pipelines of several clients.
const (
	pipelineLength = 16
	batchSize      = 25 * pipelineLength
	batchInterval  = 2 * time.Millisecond
	firstLogTime   = time.Hour // a real log begins far from 0, which to the watch for mass deletions is the last deletion
)

// These are the settings of a member with default options on a large machine.
const (
	memoryLimit   = 8 << 30
	workingMemory = 1 << 30
	maxValue      = 512 << 20
	replyBound    = 1 << 20
	pauseWork     = 3 << 20
	prefetched    = 64
)

// A member drives a store as the leader of a group does, but has no sockets, log or snapshots.
type member struct {
	load      load
	generator *generator
	store     *kv.Store
	waiters   *kv.Waiters
	client    blockedClient

	slot    uint64
	number  uint64   // of the origin's last command
	encoded []byte   // the memory of batch
	batch   [][]byte // the next commands
	replies []byte   // of the last batch
	starts  []int    // of each of these replies
}

// newMember returns a member that is ready for so many batches of a load.
func newMember(l load, batches int) (*member, error) {
	m := &member{store: kv.New(), waiters: kv.NewWaiters(memoryLimit)}
	m.store.RaiseLevel(release.Current)
	m.store.PauseEvery(pauseWork, func() bool { return true })
	m.store.Listen(func(kv.Publication) {})
	m.store.ObserveScripts(func([]byte, bool) {})
	m.store.CountIn(&profiler{start: time.Now()})
	m.waiters.Follow(m.store, true)
	m.begin()
	m.store.Apply(nil, origin.Head{Kind: origin.Register, Origin: 1}.Append(nil, nil))

	if l.prepare != "" {
		m.generator = newGenerator(l.prepare)
		for range batches {
			if err := m.runBatch(func(apply func()) { apply() }); err != nil {
				return nil, err
			}
		}
	}
	m.load = l
	m.generator = newGenerator(l.request...)
	if l.blocked {
		return m, m.blockClient()
	}
	return m, nil
}

func (m *member) blockClient() error {
	p, refusal := kv.Prepare(newGenerator("BLPOP other 0").next())
	if refusal != nil {
		return fmt.Errorf("BLPOP gets %q", refusal)
	}
	m.waiters.Enter(&kv.Waiter{Prepared: p, Wait: p.Wait(), Client: &m.client}, 1)
	if !m.client.waits {
		return errors.New("BLPOP does not block")
	}
	return nil
}

// runBatch runs the next batch. It passes the store's part of the work to measure, which must call it once.
func (m *member) runBatch(measure func(apply func())) error {
	m.encode()
	measure(m.apply)
	return m.check()
}

// encode makes the next batch.
func (m *member) encode() {
	m.encoded = m.encoded[:0]
	m.batch = m.batch[:0]
	var client clienttag.Tag
	for i := range batchSize {
		first := i%pipelineLength == 0
		if first {
			client = clienttag.New(fmt.Sprint("127.0.0.1:", 40000+i), "")
		}
		start := len(m.encoded)
		cmd := kv.Command{Args: m.generator.next(), MaxValue: maxValue}
		if !m.load.reads {
			m.number++
			m.encoded = origin.Head{Kind: origin.Command, Origin: 1, Number: m.number, Seen: m.slot}.Append(m.encoded, nil)
			cmd.Client = client
			cmd.OpensCount = m.load.counted && first
			cmd.Counted = m.load.counted && !first
			cmd.ReplyBound = replyBound
		}
		m.encoded = cmd.Append(m.encoded)
		m.batch = append(m.batch, m.encoded[start:])
	}
}

// begin starts the next slot.
func (m *member) begin() {
	m.slot++
	m.store.LimitMemory(memoryLimit)
	m.store.LimitWorkingMemory(workingMemory)
	m.store.Begin(m.slot, m.logTime())
}

func (m *member) logTime() int64 { return int64(firstLogTime) + int64(m.slot)*int64(batchInterval) }

// apply executes the batch.
func (m *member) apply() {
	m.replies = m.replies[:0]
	m.starts = m.starts[:0]
	if !m.load.reads {
		m.begin()
	}
	for i, command := range m.batch {
		if i%prefetched == 0 {
			m.store.Prefetch(m.batch[i:min(i+prefetched, len(m.batch))])
		}
		m.starts = append(m.starts, len(m.replies))
		if m.load.reads {
			m.replies, _, _ = m.store.QueryOrBegin(m.replies, m.logTime(), command)
		} else {
			m.replies = m.store.Apply(m.replies, command)
		}
	}
	m.waiters.Step()
}

// check fails if a command of the last batch has not done its work, because it would then seem fast.
func (m *member) check() error {
	end := len(m.replies)
	for i := len(m.starts) - 1; i >= 0; i-- {
		reply := m.replies[m.starts[i]:end]
		if len(reply) == 0 || reply[0] == '-' || reply[0] == '_' || bytes.Contains(reply, []byte("\n-")) {
			return fmt.Errorf("command %d of slot %d gets %q", i, m.slot, reply)
		}
		end = m.starts[i]
	}
	if m.client.waits != m.load.blocked {
		return errors.New("the blocked client no longer waits")
	}
	return nil
}

// blockedClient waits for a key that nobody writes.
type blockedClient struct{ waits bool }

func (c *blockedClient) Blocked([]byte)       { c.waits = true }
func (c *blockedClient) Attempt([]byte, bool) { c.waits = false }
func (c *blockedClient) Answer([]byte)        { c.waits = false }
func (c *blockedClient) Gone() bool           { return false }

// profiler asks for the times of the commands inside scripts and transactions, as INFO commandstats does.
type profiler struct{ start time.Time }

var _ kv.Profiler = (*profiler)(nil)

func (p *profiler) Begin() bool             { return true }
func (p *profiler) CountsLookups() bool     { return true }
func (p *profiler) Now() int64              { return int64(time.Since(p.start)) }
func (p *profiler) Timed(kv.Inner)          {}
func (p *profiler) Executed(*kv.Spec, bool) {}
func (p *profiler) Rejected(*kv.Spec)       {}
func (p *profiler) Caught([]byte)           {}
