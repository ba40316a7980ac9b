package generic_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/stream"
	"diskv/internal/golden"
	"diskv/internal/redis/rdb"
	"diskv/tests/support/kvtest"
)

// serializedSet is a set with the member "a".
const serializedSet = ` "\x02\x01\x01a\n\x00\x62\x96\xe9\x7e\x44\xd2\x1a\x6d" `

func TestRestoreSetsTimesAndPublishesEvents(t *testing.T) {
	m := kvtest.New(t)
	events := m.Listen()
	m.Do("DISKV.SETTINGS notify-keyspace-events EAn")
	require.Equal(t, "new k, restore k", events("RESTORE k 5000"+serializedSet+"IDLETIME 1000"))
	m.Expect("OBJECT IDLETIME k", ":1000", "TTL k", ":5", "RESTORE j 9223372036854775807"+serializedSet, "invalid expire time")
	m.Sleep(6 * time.Second)
	require.Equal(t, "expired k, new k, restore k", events("RESTORE k 0"+serializedSet))
	require.Equal(t, "del k", events("RESTORE k 1"+serializedSet+"ABSTTL REPLACE"))
	m.Expect("DISKV.SETTINGS maxmemory-policy allkeys-lfu", "OK", "RESTORE k 0"+serializedSet+"FREQ 100", "OK", "OBJECT FREQ k", ":100")
}

func TestRefusedPayloadKeepsTheOldValue(t *testing.T) {
	m := kvtest.New(t)
	m.MaxValue = 100
	m.Do("SET k old")
	for value, refusal := range map[string]string{
		"00 c3 05 4109 0061 e0ff00":                         "exceeds maximum allowed size",
		"01 01 c3 05 4109 0061 e0ff00":                      "exceeds maximum allowed size",
		"00 c3 02 807fffffff 0061":                          "work budget",
		"0f 00 00 0000 02 0167 0000 00 00 0167 0000 00 00 ": "Bad data format", // one group twice
	} {
		require.Contains(t, m.RestoreKey("k", rdb.Seal(golden.Hex(value))), refusal)
		m.Expect("GET k", "old")
	}
}

func TestLargeValuesSurviveDumpAndRestore(t *testing.T) {
	names := make([][]byte, 200_000)
	for i := range names {
		names[i] = fmt.Appendf(nil, "%016d", i)
	}
	s := &stream.Content{Last: stream.MaxID, Added: 50_000}
	for i := range uint64(s.Added) {
		s.Entries = append(s.Entries, stream.Entry{ID: stream.ID{Millis: i + 1}, Fields: stream.NewFields(names[:2])})
	}
	for _, want := range []rdb.Value{
		{Kind: rdb.KindString, Strings: [][]byte{make([]byte, 8<<20)}},
		{Kind: rdb.KindList, Strings: names},
		{Kind: rdb.KindSet, Strings: names[:40_000]},
		{Kind: rdb.KindHash, Strings: names[:80_000]},
		{Kind: rdb.KindZSet, Strings: names[:40_000], Scores: make([]float64, 40_000)},
		{Kind: rdb.KindStream, Stream: s},
	} {
		m, payload := kvtest.New(t), want.Encode()
		require.Equal(t, "+OK\r\n", m.RestoreKey("k", payload), want.Kind)
		require.Zero(t, len(m.Dump("k"))-len(payload), want.Kind)
	}
}

// Any accepted payload gives a value that commands and images can handle.
func FuzzRestoreCommand(f *testing.F) {
	text, err := os.ReadFile("../../../internal/redis/rdb/testdata/payloads.txt")
	require.NoError(f, err)
	for line := range strings.Lines(string(text)) {
		payload := golden.Hex(strings.Fields(line)[2])
		f.Add(payload[:len(payload)-len(rdb.Seal(nil))])
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		m := kvtest.New(t)
		m.MaxValue = 1 << 16
		if len(value) > 2000 || m.RestoreKey("k", rdb.Seal(slices.Clone(value))) != "+OK\r\n" {
			return
		}
		require.Equal(t, m.Store.Digest(), kvtest.CopyOf(t, m.Store).Digest())
		for line := range strings.SplitSeq("OBJECT ENCODING k,PFADD k a,LREM k 0 0,HDEL k f,SPOP k,ZINCRBY k 1 a,ZPOPMAX k,"+
			"XINFO STREAM k FULL,XADD k MAXLEN ~ 1 * f v,XREADGROUP GROUP g c STREAMS k 0,XREADGROUP GROUP g c STREAMS k >,"+
			"XAUTOCLAIM k g d 0 0,XPENDING k g,XGROUP DELCONSUMER k g c", ",") {
			kvtest.RequireReply(t, []byte(m.Do(line)))
		}
		if payload := m.Dump("k"); payload != nil {
			require.Equal(t, "+OK\r\n", m.RestoreKey("k", payload))
		}
	})
}
