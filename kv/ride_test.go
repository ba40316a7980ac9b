package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

func TestWhichReadsRide(t *testing.T) {
	for want, lines := range map[[2]bool][]string{
		{true, true}:   {"GET k", "MGET a b", "XINFO STREAM s", "JSON.GET d", "DISKV.EXEC k 0 2 GET k 2 TTL k"},
		{true, false}:  {"DBSIZE", "KEYS *", "SORT_RO l BY w*", "DISKV.EXEC k 0 2 GET k 1 DBSIZE"},
		{false, false}: {"SET k v", "SCAN 0", "FT.SEARCH i *", "EVAL_RO return 1 k", "OBJECT IDLETIME k", "DISKV.EXEC k 0 2 GET k 2 SCAN 0"},
	} {
		for _, line := range lines {
			p, refusal := kv.Prepare(kvtest.Args(t, line))
			require.Empty(t, refusal, line)
			rides, narrow := p.MayRide()
			require.Equal(t, want, [2]bool{rides, narrow}, line)
		}
	}
}

func TestTheViewOfARiderKeepsItsPlaceInTheSlot(t *testing.T) {
	narrow := []string{"MGET a b", "LRANGE list -2 -1", "DISKV.EXEC a 0 2 GET a 2 LLEN list"}
	requireViewsKeepTheirPlaces(t, narrow) // a view of all keys would protect these too
	requireViewsKeepTheirPlaces(t, append(narrow, "DBSIZE"))
}

func requireViewsKeepTheirPlaces(t *testing.T, reads []string) {
	t.Helper()
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Current)
	encode := func(line string) []byte { return (&kv.Command{Args: kvtest.Args(t, line)}).Append(nil) }
	m.Begin()
	m.Store.Apply(nil, encode("RPUSH list"+strings.Repeat(" element", 1000)))
	var want []string
	var views []*kv.LongRead
	for _, write := range []string{"SET a 1", "APPEND a 2", "LSET list -1 changed", "INCR b", "RPUSH list last", "INCR b", "FLUSHALL"} {
		m.Store.Apply(nil, encode(write))
		effects := m.Store.Effects()
		for _, read := range reads {
			reply, long := m.Store.Ride(nil, encode(read), kv.ReadAllowance)
			if long != nil { // the value is cold
				reply = whole(long)
			}
			want = append(want, string(reply))
			_, long = m.Store.Ride(nil, encode(read), 0)
			require.True(t, long.Memory() < 8<<10 || read == "DBSIZE", read)
			views = append(views, long)
		}
		require.Equal(t, effects, m.Store.Effects())
	}
	require.Equal(t, "*2\r\n$2\r\n12\r\n_\r\n", want[len(reads)])
	for i, long := range views {
		require.Equal(t, want[i], string(whole(long)), reads[i%len(reads)])
	}
}

func TestARiderPinsOnlyItsShards(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Current)
	m.Do("SETRANGE read 2000000 x")
	m.Do("SETRANGE other 7000000 x")
	_, long := m.Store.Ride(nil, (&kv.Command{Args: kvtest.Args(t, "GET read")}).Append(nil), 0)
	require.Zero(t, m.Store.Pinned(long))
	m.Do("FLUSHALL")
	require.InDelta(t, 2_000_000, m.Store.Pinned(long), 200_000)
}

func whole(long *kv.LongRead) (reply []byte) {
	defer long.Close()
	for part := range long.Parts {
		reply = append(reply, part...)
	}
	return reply
}
