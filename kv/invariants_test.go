package kv

import (
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/ordered"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/session"
	"diskv/shard"
	"diskv/tests/support/size"
)

// RequireInvariants checks the invariants in the comment of Store.
func RequireInvariants(t *testing.T, s *Store) {
	t.Helper()
	if s.plan.current {
		states := s.rareStates()
		states.viewed = states.viewed || s.plan.states.viewed // a view may end at any time
		require.Equal(t, states, s.plan.states, "a fact of the plan has changed unnoticed")
		require.Same(t, s.setup.Users, s.exec.Plan.Users)
		require.Equal(t, s.timeLimit(), s.exec.Plan.TimeLimit)
	}
	bytes, keys, expires, due := int64(0), 0, 0, int64(math.MaxInt64)
	require.True(t, keyspace.NoContent.Keys == 0 && keyspace.NoContent.Shards == keyspace.ShardArray{} && *keyspace.NoRemovals == keyspace.Removals{})
	for i := range s.space.DBs {
		if db := &s.space.DBs[i]; db.Deadlines != keyspace.NoContent.Deadlines || db.Removed != keyspace.NoRemovals {
			size, first := requireDatabase(t, s, db)
			bytes, keys, expires, due = bytes+size, keys+db.Keys, expires+db.Expires, min(due, first)
		}
	}
	require.Equal(t, keys, s.space.Keys)
	dated := 0
	for _, db := range s.Databases() {
		dated += db.Dated
	}
	require.Equal(t, dated, s.space.Dated)
	require.NoError(t, s.sessions.Verify())
	moving, err := s.shards.Verify()
	require.NoError(t, err)
	require.Equal(t, expires, s.space.Expires)
	require.Equal(t, bytes+s.sessions.Bytes()+moving, s.space.Bytes)
	require.LessOrEqual(t, s.space.Due, min(due, s.sessions.NextEnd()))
	RequireSpillable(t, s)
	requireRestores(t, s)
}

// withValue returns any item of a store with its value.
func withValue(s *Store, it keyspace.Item) keyspace.Item {
	it, _ = s.space.Files().Whole(it)
	return it
}

// RequireSpillable checks the sums of the values that may spill.
func RequireSpillable(t *testing.T, s *Store) {
	t.Helper()
	var total keyspace.Spillable
	host := valuesHost{store: s}
	for h := range host.Shards() {
		var sums keyspace.Spillable
		h.Data.Read(func(it keyspace.Item) bool {
			sums.Add(it.Spillable())
			return true
		})
		require.Equal(t, sums, h.Data.Spillable)
		total.Add(sums)
	}
	require.Equal(t, total, host.Spillable())
}

// requireDatabase checks a database, and returns its size and its first deadline.
func requireDatabase(t *testing.T, s *Store, db *keyspace.Database) (bytes, due int64) {
	t.Helper()
	keys, expires, indexed, due := 0, 0, 0, int64(math.MaxInt64)
	dated := 0
	for i, d := range db.Shards {
		if d == nil {
			continue
		}
		id, before, beforeExpires, beforeDated := shard.ID(i), bytes, expires, dated
		first := int64(0)
		d.Items.Ascend(func(it keyspace.Item) bool {
			keys++
			bytes += it.Size()
			require.LessOrEqual(t, it.Changed(), s.space.Slot)
			require.Equal(t, id, shard.Of(it.Key()))
			if it.Expiry() != 0 {
				expires++
				at, ok := d.Deadlines.Get(it.Deadline())
				require.True(t, ok)
				require.Same(t, &it.Piece.Access()[0], &at.Item.Piece.Access()[0], "the index holds no memory of its own")
			}
			if it.HasDates() {
				dated++
				at, ok := d.Deadlines.Fields.Get(keyspace.Deadline{At: it.FirstDate(), Item: it})
				require.True(t, ok && at.Item == it)
			}
			if at := it.Due(); at != 0 && (first == 0 || at < first) {
				first, due = at, min(due, at)
			}
			return true
		})
		require.Equal(t, bytes-before, d.Bytes)
		require.Equal(t, expires-beforeExpires, d.Deadlines.Len())
		require.Equal(t, dated-beforeDated, d.Deadlines.Dated())
		require.Equal(t, first, d.Earliest)
		require.LessOrEqual(t, d.Generation, s.space.Generation)
		if first != 0 {
			indexed++
			require.True(t, ordered.Of(db.Deadlines).Has(keyspace.ShardDeadline{At: first, Shard: id}))
		}
	}
	for id, slot := range db.Removed {
		if slot == 0 {
			continue
		}
		bytes += keyspace.RemovalBytes
		if slot > s.space.Slot || s.Shards().ShardState(shard.ID(id)) < Held {
			require.Fail(t, "removed", "shard %d at slot %d", id, slot)
		}
	}
	require.Equal(t, indexed, ordered.Of(db.Deadlines).Len())
	require.Equal(t, []int{keys, expires, dated}, []int{db.Keys, db.Expires, db.Dated})
	return bytes, due
}

// requireRestores checks that a restore from an image gives the same store.
func requireRestores(t *testing.T, s *Store) {
	t.Helper()
	var records [][]byte
	total, heads := 0, 0
	require.NoError(t, s.Image().Records(func(record []byte) error {
		records = append(records, append([]byte(nil), record...))
		total += len(record)
		if record[0] == image.Database {
			heads += len(record) + 16 // with the heads of its keys and removals
		}
		return nil
	}))
	migration, batches := s.Migration(), 0
	for _, d := range migration.Outgoing {
		batches += d.Batches
	}
	require.InDelta(t, total, s.Bytes(), float64(16+heads+32*len(migration.Incoming)+64*batches+total/100))
	back, err := Restore(func() ([]byte, error) {
		if len(records) == 0 {
			return nil, io.EOF
		}
		r := records[0]
		records = records[1:]
		return r, nil
	})
	require.NoError(t, err)
	require.Equal(t, s.Digest(), back.Digest())
	require.Equal(t, s.Migration(), back.Migration())
	require.Equal(t, s.Memory(), back.Memory())
	require.Equal(t, s.Databases(), back.Databases())
	for i, db := range &s.space.DBs {
		require.True(t, db.Removed == back.space.DBs[i].Removed || *db.Removed == *back.space.DBs[i].Removed)
	}
	require.Equal(t, []int64{s.space.Bytes, s.sessions.Bytes(), s.shards.Bytes(), int64(s.space.Keys), int64(s.space.Expires)},
		[]int64{back.space.Bytes, back.sessions.Bytes(), back.shards.Bytes(), int64(back.space.Keys), int64(back.space.Expires)})
	_, err = back.shards.Verify() // equal records then mean equal states of shards, and equal batches
	require.NoError(t, err)
}

func TestInvariantsHoldAfterEveryCommand(t *testing.T) {
	s := New()
	now := int64(1_700_000_000_000) * nanosPerMilli
	id := NewSessionID(now, 1)
	commands := []string{
		"SET k$1 v PX $2", "APPEND k$1 $2", "PEXPIRE k$1 $2", "SET k$1 $2", "SET k$1 $2 KEEPTTL", "SET k$1 x EXAT $2", "INCRBY k$1 $2",
		"SET k$1 v PX $2", "DEL {k}$1 {k}$2", "SETRANGE k$1 $2 abc", "GETEX k$1 PX $2", "RENAME {k}$1 {k}$2", "COPY {k}$1 {k}$2 REPLACE",
		"INCRBYFLOAT k$1 0.$2", "SETEX {k}$1 $2 v", "PEXPIREAT {k}$1 17000000000$2", "GETDEL k$1", "FLUSHALL", "MSETNX {k}$1 a {k}$2 b",
	}
	for i := range size.Pick(200, 3000) {
		s.Begin(uint64(i), now)
		c := Command{MaxValue: 1000}
		line := strings.NewReplacer("$1", strconv.Itoa(i%5), "$2", strconv.Itoa(1+i%13)).Replace(commands[i*7%len(commands)])
		for word := range strings.FieldsSeq(line) {
			c.Args = append(c.Args, []byte(word))
		}
		if i%3 == 0 {
			c.Session, c.Seq = id, uint64(i+1)
		}
		if i%5 == 0 {
			s.Image()
		}
		s.Apply(nil, c.Append(nil))
		RequireInvariants(t, s)
		now += int64(i%3) * nanosPerMilli
	}
}

// At the limit, the store forgets the least recently used session. It never
// executes an operation of that session again.
func TestSessionEviction(t *testing.T) {
	s := New()
	const second = 1000 * nanosPerMilli
	start := int64(1_700_000_000) * second
	now := start
	slot := uint64(0)
	incr := func(id SessionID, seq uint64) string {
		slot++
		s.Begin(slot, now)
		c := Command{Session: id, Seq: seq, Args: [][]byte{[]byte("INCR"), []byte("n")}}
		return string(s.Apply(nil, c.Append(nil)))
	}
	idle, busy, unused := NewSessionID(now, 1), NewSessionID(now, 2), NewSessionID(now, 3)
	require.Equal(t, ":1\r\n", incr(idle, 7))
	require.Equal(t, ":2\r\n", incr(busy, 1))

	reply := []byte("+OK\r\n")
	for i := range uint64(session.MaxSessions - 2) {
		id := NewSessionID(now+second, i)
		s.space.Account(s.sessions.Restore(session.Session{ID: id, Seq: 1, Reply: reply, Used: id.Birth() / nanosPerMilli}))
	}
	now += 2 * second
	require.Equal(t, ":3\r\n", incr(busy, 2))
	require.Contains(t, incr(NewSessionID(now+second, 1), 1), "-"+session.CodeLimit+" ", "births from the future keep nobody out")
	require.Equal(t, ":3\r\n", incr(busy, 2))

	require.Equal(t, ":4\r\n", incr(NewSessionID(now, 1), 1), "another one has made room")
	require.Equal(t, session.MaxSessions, s.Sessions())
	for _, id := range []SessionID{idle, unused} {
		for _, seq := range []uint64{1, 7, 8} {
			require.Contains(t, incr(id, seq), "-"+CodeSessionExpired+" ", "it may have been executed")
		}
	}
	require.Equal(t, ":3\r\n", incr(busy, 2), "who is known goes on")
	require.Equal(t, ":5\r\n", incr(busy, 3))
	require.Equal(t, ":4\r\n", incr(NewSessionID(now, 1), 1))

	migrated := NewSessionID(now, 2)
	s.space.Account(s.sessions.Merge(session.Session{ID: migrated, Seq: 1, Reply: reply}, s.now()))
	require.Equal(t, session.MaxSessions, s.Sessions(), "a session from another group needs room too")
	require.Equal(t, string(reply), incr(migrated, 1))
	require.Contains(t, incr(NewSessionID(now-second, 0), 1), "-"+CodeSessionExpired+" ")
}

// Forget makes a store forget a session, as it does to make room for others.
func Forget(s *Store, id SessionID) {
	s.space.Account(s.sessions.Evict(id))
}

// The limit covers the replies of all sessions. The store drops the oldest
// replies first, and does not execute their operations again.
func TestKeptRepliesAreBounded(t *testing.T) {
	const size, n = 60_000, MaxReplies/60_000 + 100
	s := New()
	now := int64(1_700_000_000_000) * nanosPerMilli
	ids := make([]SessionID, n)
	apply := func(i int) string {
		c := Command{Session: ids[i], Seq: 1, MaxValue: largest, Args: [][]byte{[]byte("SET"), []byte("k"), make([]byte, size), []byte("GET")}}
		return string(s.Apply(nil, c.Append(nil)))
	}
	s.Begin(1, now)
	for i := range ids {
		ids[i] = NewSessionID(now, uint64(n-i)) // not in the order of use
		s.Begin(uint64(i+2), now+int64(i)*nanosPerMilli)
		apply(i)
	}
	RequireInvariants(t, s)
	require.LessOrEqual(t, s.sessions.Bytes(), int64(MaxReplies+n*100))
	for _, i := range []int{1, 50, 90} {
		require.Contains(t, apply(i), "-"+CodeReplyNotKept+" ")
	}
	for _, i := range []int{110, n - 1} {
		require.Len(t, apply(i), size+len("$60000\r\n\r\n"))
	}
	require.Equal(t, n, s.Sessions())
}

func TestAppendGrowsInPlaceAndAnImageDoesNotSeeIt(t *testing.T) {
	s := New()
	s.Begin(1, 0)
	c := Command{Args: [][]byte{[]byte("APPEND"), []byte("k"), []byte("0123456789")}}
	encoded := c.Append(nil)
	moved := 0
	var data *byte
	images := make([]*Image, 0, 1000)
	for range 1000 {
		s.Apply(nil, encoded)
		s.space.DBs[0].Ascend(0, nil, func(_ shard.ID, it keyspace.Item) bool {
			if data != &it.Flat()[0] {
				data = &it.Flat()[0]
				moved++
			}
			return true
		})
		images = append(images, s.Image())
	}
	require.Less(t, moved, 40, "a value is not copied for every few bytes")
	for i, image := range images {
		image.view.Used()[0].Ascend(0, nil, func(_ shard.ID, it keyspace.Item) bool {
			require.Len(t, it.Value(), (i+1)*10)
			return true
		})
	}
}

func BenchmarkQueryGet(b *testing.B) {
	const keys = 1_000_000
	s := New()
	s.Begin(1, 0)
	queries := make([][]byte, keys)
	for i := range keys {
		key := fmt.Appendf(nil, "key:%012d", i)
		set := Command{Args: [][]byte{[]byte("SET"), key, make([]byte, 100)}}
		s.Apply(nil, set.Append(nil))
		get := Command{Args: [][]byte{[]byte("GET"), key}}
		queries[i*7919%keys] = get.Append(nil)
	}
	var reply []byte
	i := 0
	b.ReportAllocs()
	for b.Loop() {
		reply, _ = s.Query(reply[:0], 0, queries[i%keys])
		i++
	}
}

func BenchmarkPrepare(b *testing.B) {
	args := [][]byte{[]byte("SET"), []byte("key:000000000042"), make([]byte, 100)}
	var entry []byte
	b.ReportAllocs()
	for b.Loop() {
		p, _ := Prepare(args)
		entry = p.Command.Append(entry[:0])
	}
}
