package generic_test

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

// scanOnce executes one SCAN and returns the next cursor and the keys.
func scanOnce(tb testing.TB, s *kv.Store, cursor uint64, options string) (uint64, []string) {
	tb.Helper()
	reply, ok := kvtest.Query(tb, s, kvtest.Epoch, fmt.Sprintf("SCAN %d %s", cursor, options))
	require.True(tb, ok)
	v, err := resp.NewReplyReader(strings.NewReader(reply), resp.ReplyOptions{}).ReadReply()
	require.NoError(tb, err)
	require.Len(tb, v.Elems, 2, reply)
	next, err := strconv.ParseUint(string(v.Elems[0].Str), 10, 64)
	require.NoError(tb, err)
	var keys []string
	for _, e := range v.Elems[1].Elems {
		keys = append(keys, string(e.Str))
	}
	return next, keys
}

// scanAll scans until the cursor is 0. at names the store for each call.
func scanAll(tb testing.TB, options string, at func(call int) *kv.Store) []string {
	tb.Helper()
	var all []string
	cursor := uint64(0)
	for call := 0; ; call++ {
		require.Less(tb, call, 100_000, "the scan does not end")
		next, keys := scanOnce(tb, at(call), cursor, options)
		require.Less(tb, next, uint64(1<<53), "cursors fit into floating-point numbers")
		all = append(all, keys...)
		if next == 0 {
			return all
		}
		cursor = next
	}
}

// scanned returns a store with many small shards and a large one, and its keys
// in order.
func scanned(tb testing.TB) (*kv.Store, []string) {
	tb.Helper()
	s := kv.New()
	s.Begin(1, kvtest.Epoch)
	var keys []string
	for i := range 500 {
		keys = append(keys, fmt.Sprintf("key%d", i), fmt.Sprintf("{large}%d", i))
	}
	for _, key := range keys {
		c := kv.Command{Args: [][]byte{[]byte("SET"), []byte(key), []byte("v")}}
		s.Apply(nil, c.Append(nil))
	}
	slices.SortFunc(keys, func(a, b string) int {
		if d := int(shard.Of([]byte(a))) - int(shard.Of([]byte(b))); d != 0 {
			return d
		}
		return strings.Compare(a, b)
	})
	return s, keys
}

func TestScanReturnsEveryKeyOnceInOrder(t *testing.T) {
	s, keys := scanned(t)
	for _, options := range []string{"", "COUNT 1", "COUNT 7", "COUNT 100", "COUNT 999", "COUNT 1000", "COUNT 9999999999"} {
		require.Equal(t, keys, scanAll(t, options, func(int) *kv.Store { return s }), options)
	}
	large := scanAll(t, "MATCH {large}* COUNT 13", func(int) *kv.Store { return s })
	require.Len(t, large, 500)
	require.True(t, slices.IsSorted(large))
}

func TestScanContinuesAtAnyMember(t *testing.T) {
	s, keys := scanned(t)
	for change := 0; change < 60; change += 3 {
		next := kvtest.CopyOf(t, s)
		require.Equal(t, keys, scanAll(t, "COUNT 20", func(call int) *kv.Store {
			if call < change {
				return s
			}
			return next
		}), "after a failover at call %d", change)
	}
	members := []*kv.Store{s, kvtest.CopyOf(t, s), kvtest.CopyOf(t, s)}
	require.Equal(t, keys, scanAll(t, "COUNT 7", func(call int) *kv.Store { return members[call%3] }), "behind a load balancer")
}

// The keys of the shard are too many for a search from its start.
func TestScanOfAHugeShardContinuesAtAnyMember(t *testing.T) {
	const keys = 1500
	members := []*kv.Store{kv.New(), kv.New()}
	for _, s := range members {
		s.Begin(1, kvtest.Epoch)
		for i := range keys {
			c := kv.Command{Args: [][]byte{[]byte("SET"), fmt.Appendf(nil, "{a}%d%s", i, strings.Repeat("p", 50_000)), []byte("v")}}
			s.Apply(nil, c.Append(nil))
		}
	}
	cursor, calls := uint64(0), 0
	for ; (calls == 0 || cursor != 0) && calls < keys; calls++ {
		cursor, _ = scanOnce(t, members[calls%2], cursor, "COUNT 50 TYPE list")
	}
	require.Equal(t, keys/50, calls)
}

func TestScanRepeatsAShardIfAnotherMemberLacksTheKeyOfItsCursor(t *testing.T) {
	s, _ := scanned(t)
	cursor, first := scanOnce(t, s, uint64(shard.Of([]byte("{large}"))), "COUNT 2")
	c := kv.Command{Args: kvtest.Args(t, "DEL {large}10")}
	s.Apply(nil, c.Append(nil))
	_, again := scanOnce(t, kvtest.CopyOf(t, s), cursor, "COUNT 2")
	require.Equal(t, first, again)
	_, next := scanOnce(t, s, cursor, "COUNT 1")
	require.Equal(t, []string{"{large}100"}, next, "the same member remembers the place")
}

func TestScanWhileKeysChange(t *testing.T) {
	s, keys := scanned(t)
	call := 0
	all := scanAll(t, "COUNT 5", func(int) *kv.Store {
		// Keys come and go between two calls, even the keys of cursors.
		for i := range 5 {
			c := kv.Command{Args: kvtest.Args(t, fmt.Sprintf("DEL {large}%d", 100+(call*5+i)%100))}
			s.Apply(nil, c.Append(nil))
			c = kv.Command{Args: kvtest.Args(t, fmt.Sprintf("SET {large}new%d v", call*5+i))}
			s.Apply(nil, c.Append(nil))
		}
		call++
		return s
	})
	for _, key := range keys {
		if n, found := strings.CutPrefix(key, "{large}"); found && len(n) == 3 && n[0] == '1' {
			continue // deleted
		}
		require.Contains(t, all, key, "what was there all the time is returned")
	}
}

func TestScanContinuesAForgottenCursor(t *testing.T) {
	s, _ := scanned(t)
	// The number of unfinished scans exceeds the number of remembered cursors.
	first, _ := scanOnce(t, s, uint64(shard.Of([]byte("{large}"))), "COUNT 2")
	require.Greater(t, first, uint64(shard.Count))
	for i := range 6000 {
		c := kv.Command{Args: kvtest.Args(t, fmt.Sprintf("MSET {%d}a v {%[1]d}b v", i))}
		s.Apply(nil, c.Append(nil))
		scanOnce(t, s, uint64(shard.Of([]byte(strconv.Itoa(i)))), "COUNT 1")
	}
	_, keys := scanOnce(t, s, first, "COUNT 3")
	require.Equal(t, []string{"{large}10", "{large}100", "{large}101"}, keys)
}

func TestScanIsBounded(t *testing.T) {
	s := kv.New()
	s.Begin(1, kvtest.Epoch)
	pad := strings.Repeat("p", 60_000)
	for i := range 100 {
		c := kv.Command{Args: [][]byte{[]byte("SET"), fmt.Appendf(nil, "{a}%d%s", i, pad), []byte("v")}}
		s.Apply(nil, c.Append(nil))
	}
	next, keys := scanOnce(t, s, 0, "COUNT "+strconv.Itoa(math.MaxInt64))
	require.NotZero(t, next)
	require.Less(t, len(keys)*len(pad), 2<<20)
	require.Len(t, scanAll(t, "COUNT 50", func(int) *kv.Store { return s }), 100)
}

func TestScanDoesNotTouchTheState(t *testing.T) {
	s, _ := scanned(t)
	before := s.Digest()
	scanAll(t, "COUNT 3", func(int) *kv.Store { return s })
	require.Equal(t, before, s.Digest())
}

func TestKeysInAShard(t *testing.T) {
	s, _ := scanned(t)
	require.Equal(t, 500, s.KeysIn(shard.Of([]byte("{large}"))))
	require.Zero(t, s.KeysIn(shard.Of([]byte("{nothing}"))))
}
