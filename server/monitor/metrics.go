package monitor

import (
	"sync/atomic"
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/oncall"
	"diskv/server/internal/replicas"
)

// Metrics holds a node's counters for Prometheus, the status page and INFO. Each part
// of the server updates its own counters with a few atomic additions.
type Metrics struct {
	Clients     atomic.Int64 // open connections
	UnsentBytes atomic.Int64 // replies that clients have not read
	SlowClients atomic.Int64 // connections closed to free that memory
	SourceBytes atomic.Int64 // received from the sources of REPLICAOF, since the last reset
	SlowLog     SlowLog

	// Replicas returns the number of the feed's replicas, and their largest lag in bytes. It
	// must be set before the first scrape.
	Replicas func() (count int, lag int64)
	// Feed describes each of them. It may be nil.
	Feed *replicas.Hub
	// OnCall has the tables about keys and programs. It may be nil.
	OnCall *oncall.Watcher
	// Info returns sections of INFO. It must be set before the first scrape.
	Info func(sections ...string) (string, error)

	LargeRequests, LargeReplies SlowLog

	table    *kv.Table
	commands map[*kv.Spec]*CommandStats // one entry for every command and subcommand
	ordered  []*CommandStats

	syncTime     histogram // duration of one write and sync of the log
	syncRecords  histogram // records made durable by one sync
	recentSyncs  recentSyncs
	logWritten   atomic.Uint64
	slowSync     time.Duration // 0: disabled
	slowSyncs    atomic.Uint64
	syncsAreSlow atomic.Bool // in the last window
	overruns     overruns
	journal      journal

	coldReadTime histogram // of one read from a value file

	commitTime    histogram // time of own batches from proposal to apply
	batchCommands histogram
	batchBytes    histogram
}

// CommandStats are the counts of one command.
type CommandStats struct {
	name      string // such as "get" or "client|id"
	spec      *kv.Spec
	latency   histogram     // executed commands, until the reply is ready
	failed    atomic.Uint64 // executed commands with an error reply
	rejected  atomic.Uint64 // commands with an error reply that were certainly not executed
	forwarded atomic.Uint64 // executed commands that another member has counted too

	// Counts inside transactions and scripts, since the last reset.
	inner, innerFailed, innerRejected atomic.Uint64             // inner has those without a time
	innerTime                         atomic.Pointer[histogram] // nil: none
	steps                             atomic.Uint64             // executions on behalf of another command, since the last reset

	zero atomic.Pointer[CommandReading] // INFO subtracts these counts
}

// NewMetrics returns the counters for a table of commands. A sync that takes longer than
// slowSync counts as slow, unless that is 0.
func NewMetrics(table *kv.Table, slowSync time.Duration) *Metrics {
	m := &Metrics{slowSync: slowSync, table: table, commands: make(map[*kv.Spec]*CommandStats)}
	m.SlowLog.setDefaults("slowlog-log-slower-than", "slowlog-max-len")
	m.LargeRequests.setDefaults("commandlog-request-larger-than", "commandlog-large-request-max-len")
	m.LargeReplies.setDefaults("commandlog-reply-larger-than", "commandlog-large-reply-max-len")
	add := func(name string, s *kv.Spec) {
		m.commands[s] = &CommandStats{name: name, spec: s}
		m.ordered = append(m.ordered, m.commands[s])
	}
	for _, s := range table.All() {
		add(s.Name, s)
		for _, sub := range s.Subcommands {
			add(s.Name+"|"+sub.Name, sub)
		}
	}
	return m
}

// Command returns the counts of a command. For an unknown one it returns nil, which
// counts nothing.
func (m *Metrics) Command(s *kv.Spec) *CommandStats {
	stats, ok := m.commands[s]
	if !ok && s != nil {
		// The server and the state machine share this command. The table holds their
		// common entry.
		all, _ := m.table.Lookup([]byte(s.Name))
		stats = m.commands[all]
	}
	return stats
}

// Name returns the full name of the command, such as "client|id".
func (s *CommandStats) Name() string { return s.name }

// Done counts an execution.
func (s *CommandStats) Done(took time.Duration, failed bool) {
	if s == nil {
		return
	}
	s.latency.observeTime(took)
	if failed {
		s.failed.Add(1)
	}
}

// Succeeded is Done for several calls without an error.
func (s *CommandStats) Succeeded(took time.Duration, calls int) {
	if s != nil {
		s.latency.observeTimes(took, uint64(calls))
	}
}

// Forwarded notes that another member counts a call too.
func (s *CommandStats) Forwarded() {
	if s != nil {
		s.forwarded.Add(1)
	}
}

// Reject counts a command that was refused and not executed.
func (s *CommandStats) Reject() {
	if s != nil {
		s.rejected.Add(1)
	}
}

// DoneInside counts an execution in a transaction or script.
func (s *CommandStats) DoneInside(failed bool) {
	if s == nil {
		return
	}
	s.inner.Add(1)
	if failed {
		s.innerFailed.Add(1)
	}
}

// TimedInside is DoneInside with the time of the execution. Only one goroutine may call it.
func (s *CommandStats) TimedInside(took time.Duration, failed bool) {
	if s == nil {
		return
	}
	h := s.innerTime.Load()
	if h == nil {
		h = new(histogram)
		s.innerTime.Store(h)
	}
	h.observeTime(took)
	if failed {
		s.innerFailed.Add(1)
	}
}

// Step notes that a call of Done was a step of another command, such as DISKV.EXEC for EXEC.
func (s *CommandStats) Step() {
	if s != nil {
		s.steps.Add(1)
	}
}

// RejectInside counts a refusal in a script.
func (s *CommandStats) RejectInside() {
	if s != nil {
		s.innerRejected.Add(1)
	}
}

// CommandReading holds the counts of one command at one time.
type CommandReading struct {
	Name             string
	Latency          Distribution // of calls
	Failed, Rejected uint64
	Forwarded        uint64 // calls that another member has counted too
	Inner            uint64 // further executions without a time, in transactions that are long reads
}

// Calls returns the number of timed executions.
func (r *CommandReading) Calls() uint64 { return r.Latency.count }

// Time returns the total time of all executions.
func (r *CommandReading) Time() time.Duration { return time.Duration(r.Latency.sum) }

func (s *CommandStats) read() CommandReading {
	return CommandReading{Name: s.name, Latency: s.latency.read(), Failed: s.failed.Load(), Rejected: s.rejected.Load(), Forwarded: s.forwarded.Load()}
}

// untried reports whether the command has no call or refusal that [Metrics.Used] could show.
func (s *CommandStats) untried() bool {
	return s.latency.empty() && s.rejected.Load()|s.inner.Load()|s.innerRejected.Load() == 0 && s.innerTime.Load() == nil
}

// Reset makes Used count from zero. The counters of Prometheus continue.
func (m *Metrics) Reset() {
	m.SourceBytes.Store(0)
	for _, s := range m.commands {
		r := s.read()
		s.zero.Store(&r)
		s.inner.Store(0)
		s.innerTime.Store(nil)
		s.steps.Store(0)
		s.innerFailed.Store(0)
		s.innerRejected.Store(0)
	}
}

// Used calls yield with the counts of every command that was tried since the last
// reset, ordered by name.
func (m *Metrics) Used(yield func(r CommandReading) bool) {
	for _, s := range m.ordered {
		if s.untried() { // as most are; a reading has nearly 1 KiB
			continue
		}
		r := s.read()
		if zero := s.zero.Load(); zero != nil {
			r.Latency = r.Latency.since(&zero.Latency)
			r.Failed -= zero.Failed
			r.Rejected -= zero.Rejected
			r.Forwarded -= zero.Forwarded
		}
		if h := s.innerTime.Load(); h != nil {
			r.Latency.add(new(h.read()))
		}
		r.Inner = s.inner.Load()
		r.Failed += s.innerFailed.Load()
		r.Rejected += s.innerRejected.Load()
		if r.Calls()+r.Inner+r.Rejected > 0 && !yield(r) {
			return
		}
	}
}

// Processed returns the number of executions of all commands since the last reset, without their steps.
func (m *Metrics) Processed() (n uint64) {
	for _, s := range m.ordered {
		n += s.inner.Load()
		if h := s.innerTime.Load(); h != nil {
			n += h.read().count
		}
		if s.latency.empty() {
			continue
		}
		steps, calls := s.steps.Load(), s.latency.read().count
		if zero := s.zero.Load(); zero != nil {
			calls -= zero.Calls()
		}
		n += calls - min(steps, calls)
	}
	return n
}

// ObserveDecided records the applied batches of this member.
func (m *Metrics) ObserveDecided(batches []replica.Decided, now time.Duration) {
	for _, b := range batches {
		m.commitTime.observeTime(now - b.Proposed)
		m.batchCommands.observe(uint64(b.Commands))
		m.batchBytes.observe(uint64(b.Bytes))
	}
}

// ObserveSync records a write and sync of the log.
func (m *Metrics) ObserveSync(d time.Duration, records, bytes int) {
	m.syncTime.observeTime(d)
	m.recentSyncs.note(&m.syncTime)
	m.syncRecords.observe(uint64(records))
	m.logWritten.Add(uint64(bytes))
	if m.slowSync > 0 && d > m.slowSync {
		m.slowSyncs.Add(1)
	}
}
