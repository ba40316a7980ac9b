// Package kvtest drives a store without a log or sockets, for the tests of the commands on keys.
package kvtest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/shard"
)

// Epoch is the log time at which tests begin, in ns since the Unix epoch.
const Epoch = int64(1_700_000_000_000) * int64(time.Millisecond)

// Machine drives a store like a leader with a log. It has its own clock.
type Machine struct {
	T        *testing.T
	Store    *kv.Store
	Slot     uint64
	Now      int64
	MaxValue uint32
	Log      []Batch // the applied batches
}

// Batch is one slot of the log: a time and at most one command.
type Batch struct {
	at      int64
	command []byte
}

// New returns a machine at the first feature level.
func New(t *testing.T) *Machine {
	t.Helper()
	return &Machine{T: t, Store: kv.New(), Now: Epoch, MaxValue: 8 << 20}
}

// Raised gives the machine level 0.2.
func (m *Machine) Raised() *Machine {
	m.Store.RaiseLevel(release.Second)
	return m
}

// Do executes a line and returns its reply, as RESP3.
func (m *Machine) Do(line string) string {
	return m.DoArgs(Args(m.T, line))
}

// DoArgs is Do for arguments.
func (m *Machine) DoArgs(a [][]byte) string {
	r, text := kv.Commands().Resolve(a)
	if text != "" {
		return string(resp.AppendError(nil, text))
	}
	p, refusal := kv.PrepareResolved(r, 0, &kv.Scratch{Level: m.Store.Level()})
	if refusal != nil {
		return string(refusal)
	}
	p.Command.MaxValue = m.MaxValue
	encoded := p.Command.Append(nil)
	if p.Write {
		return m.Apply(encoded)
	}
	const mark = "in front"
	reply, ok := m.Store.Query([]byte(mark), m.Now, encoded)
	if !ok {
		require.Equal(m.T, mark, string(reply), "nothing is appended while the answer is open")
		// The leader chooses a time entry and repeats the same query.
		asked := m.Now
		m.Now++
		m.Begin()
		reply, ok = m.Store.Query([]byte(mark), asked, encoded)
		require.True(m.T, ok, "the time has been chosen")
	}
	return strings.TrimPrefix(string(reply), mark)
}

// Begin starts the next slot.
func (m *Machine) Begin() {
	m.Slot++
	m.Log = append(m.Log, Batch{at: m.Now})
	m.Store.Begin(m.Slot, m.Now)
}

// Apply applies an encoded command in a slot of its own.
func (m *Machine) Apply(encoded []byte) string {
	m.Begin()
	m.Log[len(m.Log)-1].command = encoded
	lent := slices.Clone(encoded)
	reply := m.Store.Apply(nil, lent)
	clear(lent) // a replica reuses this memory
	RequireReply(m.T, reply)
	return string(reply)
}

// EndStall lets a store go on after a long slot, as its leader would.
func EndStall(s *kv.Store) {
	if slot := s.Stalled(); slot != 0 {
		s.Apply(nil, origin.Head{Kind: origin.Mark, Seen: slot}.Append(nil, nil))
	}
}

// Sleep advances the clock, but not log time.
func (m *Machine) Sleep(d time.Duration) { m.Now += int64(d) }

// Expect executes pairs of a command and a part of its reply in one line.
func (m *Machine) Expect(pairs ...string) {
	m.T.Helper()
	for i := 0; i < len(pairs); i += 2 {
		require.Contains(m.T, golden.OneLine(m.Do(pairs[i])), pairs[i+1], pairs[i])
	}
}

// PlayRecordings runs the scripts in testdata/*.txt, whose replies are those of the server that names the file.
func PlayRecordings(t *testing.T) {
	t.Helper()
	files, _ := filepath.Glob("testdata/*.txt")
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, script := range golden.ParseScripts(string(text)) {
			m := New(t)
			m.Store.RaiseLevel(release.Current)
			for _, step := range script.Steps {
				require.Equal(t, step.Reply, golden.OneLine(m.Do(step.Line)), "%s, %s: %s", file, script.Name, step.Line)
			}
			require.Equal(t, m.Store.Digest(), CopyOf(t, m.Store).Digest())
		}
	}
}

// Listen returns a function that executes a line and returns its publications.
func (m *Machine) Listen() func(line string) string {
	var heard []string
	m.Store.Listen(func(p kv.Publication) {
		heard = append(heard, strings.TrimPrefix(string(p.Channel), "__keyevent@0__:")+" "+string(p.Payload))
	})
	return func(line string) string {
		heard = nil
		m.Do(line)
		return strings.Join(heard, ", ")
	}
}

// Watch returns a token for keys.
func (m *Machine) Watch(keys string) string {
	m.T.Helper()
	return string(Read(m.T, []byte(m.Do("DISKV.WATCH "+keys))).Str)
}

// Args splits a line like redis-cli.
func Args(tb testing.TB, line string) [][]byte { //nolint:thelper // Helper walks the stack, which takes longer than most commands
	a, err := resp.NewCommandReader(strings.NewReader(line+"\n"), resp.Options{Buffer: len(line) + 1}).ReadCommand()
	if err != nil {
		tb.Helper()
		require.NoError(tb, err, line)
	}
	return a
}

// RequireReply checks that a reply is one complete frame.
func RequireReply(tb testing.TB, reply []byte) { //nolint:thelper // as in Args
	r := resp.NewReplyReader(bytes.NewReader(reply), resp.ReplyOptions{Buffer: min(len(reply)+16, 16<<10)})
	_, err := r.ReadReply()
	if err != nil {
		tb.Helper()
		require.NoError(tb, err, "%q", reply)
	}
	if _, err = r.ReadReply(); !errors.Is(err, io.EOF) {
		tb.Helper()
		require.ErrorIs(tb, err, io.EOF, "%q", reply)
	}
}

// Replay applies a log and returns the replies.
func Replay(s *kv.Store, from uint64, log []Batch) []string {
	var replies []string
	for i, b := range log {
		s.Begin(from+uint64(i)+1, b.at)
		if b.command != nil {
			replies = append(replies, string(s.Apply(nil, b.command)))
		}
	}
	return replies
}

// Records returns the records of an image.
func Records(tb testing.TB, m *kv.Image) [][]byte {
	tb.Helper()
	return collect(tb, m.Records)
}

// Snapshot returns the records that a member would save, with the postings of its indexes.
func Snapshot(tb testing.TB, s *kv.Store) [][]byte {
	tb.Helper()
	m := s.Image()
	m.IncludePostings()
	return collect(tb, m.Drain)
}

func collect(tb testing.TB, records func(add func([]byte) error) error) [][]byte {
	tb.Helper()
	var all [][]byte
	require.NoError(tb, records(func(record []byte) error {
		all = append(all, append([]byte(nil), record...))
		return nil
	}))
	return all
}

// Restore creates a store from records.
func Restore(all [][]byte) (*kv.Store, error) {
	return kv.Restore(func() ([]byte, error) {
		if len(all) == 0 {
			return nil, io.EOF
		}
		record := all[0]
		all = all[1:]
		return record, nil
	})
}

// CopyOf restores a store from an image of another one.
func CopyOf(tb testing.TB, s *kv.Store) *kv.Store {
	tb.Helper()
	c, err := Restore(Records(tb, s.Image()))
	require.NoError(tb, err)
	return c
}

// Read decodes a reply.
func Read(t *testing.T, reply []byte) resp.Value {
	t.Helper()
	RequireReply(t, reply)
	v, err := resp.NewReplyReader(strings.NewReader(string(reply)), resp.ReplyOptions{}).ReadReply()
	require.NoError(t, err)
	return v
}

// Query runs a read at a time. It returns false while the answer is open.
func Query(tb testing.TB, s *kv.Store, now int64, line string) (string, bool) {
	tb.Helper()
	c := kv.Command{Args: Args(tb, line)}
	reply, ok := s.Query(nil, now, c.Append(nil))
	return string(reply), ok
}

// Dump returns the payload of a key.
func (m *Machine) Dump(key string) []byte { return Read(m.T, []byte(m.Do("DUMP "+key))).Str }

// RestoreKey replaces a key by a payload.
func (m *Machine) RestoreKey(key string, payload []byte) string {
	return m.DoArgs(append(Args(m.T, "RESTORE "+key+" 0"), payload, []byte("REPLACE")))
}

// Configs returns a series of configs. Each step changes a copy of the config
// before it.
func Configs(steps ...func(*shard.Config)) []*shard.Config {
	all := []*shard.Config{{}}
	for _, step := range steps {
		c := *all[len(all)-1]
		c.Num++
		step(&c)
		all = append(all, &c)
	}
	return all
}

// Give assigns the shards from first to last to a group. The group joins if
// necessary.
func Give(to shard.GroupID, first, last shard.ID) func(*shard.Config) {
	return func(c *shard.Config) {
		if _, ok := c.Group(to); !ok {
			c.Groups = append(slices.Clone(c.Groups), GroupOf(to))
			slices.SortFunc(c.Groups, func(a, b shard.Group) int { return cmp.Compare(a.ID, b.ID) })
		}
		for id := first; id <= last; id++ {
			c.Owner[id] = to
		}
	}
}

// GroupOf returns the group that [Give] adds.
func GroupOf(id shard.GroupID) shard.Group {
	return shard.Group{ID: id, Servers: []string{fmt.Sprintf("host%d:1", id)}}
}

// NewGroup returns a machine with the store of a sharded group.
func NewGroup(t *testing.T, id shard.GroupID) *Machine {
	t.Helper()
	m := New(t)
	m.Store = kv.NewSharded(id)
	return m
}

// Take applies the next config.
func (m *Machine) Take(config, previous *shard.Config) string {
	m.T.Helper()
	return m.Apply(kv.MigrationFormat.AppendTakeConfig(nil, config, previous))
}

// everything is the size of a batch for all shards.
const everything = 1 << 40

// Freeze freezes all remaining shards as one batch.
func (m *Machine) Freeze(config uint64, to shard.GroupID, batch int) string {
	m.T.Helper()
	return m.Apply(kv.MigrationFormat.AppendFreeze(nil, config, to, uint32(batch), everything))
}

// Pull installs all awaited shards of another group, in chunks.
func (m *Machine) Pull(from *Machine, limit int) {
	m.T.Helper()
	for {
		h := m.Store.Migration()
		var in *kv.Incoming
		for i := range h.Incoming {
			if h.Incoming[i].From.ID == from.Store.Migration().Group {
				in = &h.Incoming[i]
			}
		}
		if in == nil {
			return
		}
		batch, err := kv.MigrationFormat.CursorBatch(in.Cursor)
		require.NoError(m.T, err)
		o, ok := from.Store.Shards().Outgoing(in.Config, in.To, batch)
		if !ok {
			require.Equal(m.T, "+OK\r\n", from.Freeze(in.Config, in.To, int(batch)))
			continue
		}
		chunk, err := o.Chunk(in.Cursor, limit)
		require.NoError(m.T, err)
		require.Equal(m.T, "+OK\r\n", m.Apply(kv.MigrationFormat.AppendInstall(nil, in.Config, in.From.ID, chunk)))
	}
}
