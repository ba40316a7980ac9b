package kv_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/state/clienttag"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

// epoch is the log time at which tests begin, in ns since the Unix epoch.
const epoch = kvtest.Epoch

// The helpers that the tests of types use too.
var (
	args, read, requireReply, query = kvtest.Args, kvtest.Read, kvtest.RequireReply, kvtest.Query
	records, restore, copyOf        = kvtest.Records, kvtest.Restore, kvtest.CopyOf
	configs, give, groupOf          = kvtest.Configs, kvtest.Give, kvtest.GroupOf
)

// machine drives a store like a leader with a log. It has its own clock.
type machine struct {
	t        *testing.T
	store    *kv.Store
	slot     uint64
	now      int64
	maxValue uint32
	user     string
	client   clienttag.Tag
	owner    kv.Owner // of sessions
	log      []batch  // the applied batches
}

// batch is one slot of the log: a time and at most one command.
type batch struct {
	at      int64
	command []byte
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	return &machine{t: t, store: kv.New(), now: epoch, maxValue: 8 << 20}
}

// do executes a line and returns its reply, as RESP3.
func (m *machine) do(line string) string {
	return m.doArgs(args(m.t, line))
}

func (m *machine) doArgs(a [][]byte) string {
	r, text := kv.Commands().Resolve(a)
	if text != "" {
		return string(resp.AppendError(nil, text))
	}
	p, refusal := kv.PrepareResolved(r, 0, &kv.Scratch{Level: m.store.Level()})
	if refusal != nil {
		return string(refusal)
	}
	p.Command.MaxValue, p.Command.User = m.maxValue, m.user
	if p.Command.Session.IsValid() {
		p.Command.Owner = m.owner
	}
	if p.Write {
		p.Command.Client = m.client
	}
	encoded := p.Command.Append(nil)
	if p.Write {
		return m.apply(encoded)
	}
	const mark = "in front"
	reply, ok := m.store.Query([]byte(mark), m.now, encoded)
	if !ok {
		require.Equal(m.t, mark, string(reply), "nothing is appended while the answer is open")
		// The leader chooses a time entry and repeats the same query.
		asked := m.now
		m.now++
		m.begin()
		reply, ok = m.store.Query([]byte(mark), asked, encoded)
		require.True(m.t, ok, "the time has been chosen")
	}
	return strings.TrimPrefix(string(reply), mark)
}

func (m *machine) begin() {
	m.slot++
	m.log = append(m.log, batch{at: m.now})
	m.store.Begin(m.slot, m.now)
}

func (m *machine) apply(encoded []byte) string {
	m.begin()
	m.log[len(m.log)-1].command = encoded
	lent := append([]byte{}, encoded...)
	reply := m.store.Apply(nil, lent)
	clear(lent) // a replica reuses this memory
	requireReply(m.t, reply)
	return string(reply)
}

// replay applies a log and returns the replies.
func replay(s *kv.Store, from uint64, log []batch) []string {
	var replies []string
	for i, b := range log {
		s.Begin(from+uint64(i)+1, b.at)
		if b.command != nil {
			replies = append(replies, string(s.Apply(nil, b.command)))
		}
	}
	return replies
}

// sleep advances the clock, but not log time.
func (m *machine) sleep(d time.Duration) { m.now += int64(d) }
