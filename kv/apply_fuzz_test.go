package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/audience"
	"diskv/internal/state/clienttag"
	"diskv/kv"
	"diskv/kv/internal/request"
)

// The fuzzer gives a store arbitrary log entries, and arbitrary commands in
// well-formed entries.
func FuzzApply(f *testing.F) {
	key := [][]byte{[]byte("DEL"), []byte("k")}
	for _, c := range []kv.Command{
		{MaxValue: 8 << 20},
		{Session: kv.NewSessionID(epoch, 1), Seq: 300},
		{Follows: true},
		{Client: clienttag.New("h:1", "n"), Follows: true},
		{Client: clienttag.New("h:1", "n"), Follows: true, LowDisk: true},
		{OpensCount: true, ReplyBound: 0x10002},
		{Follows: true, LowDisk: true, Counted: true},
		{Audience: request.ShardAudience},
		{Counts: audience.AppendCount([]byte{1}, audience.TopicOf(audience.Pattern, []byte("*")), 2)},
		{Session: kv.NewSessionID(epoch, 1), Seq: 2, User: "u", UserBorn: 7, Owner: kv.OwnedByMembers, Purpose: kv.ForMigrate},
	} {
		c.Args = key
		f.Add(c.Append(nil), "SET k v EX 10")
	}
	for _, line := range []string{
		"SET k v NX GET", "APPEND k v", "MSET {a}1 1 {a}2 2", "INCRBY n -1", "EXPIRE k 10 NX", "SCAN 0 MATCH a* COUNT 3", "DBSIZE",
		"DISKV.ONCE k 0000018bcfe568000000000000abcdef 1 INCR k", "MGET k k", "SCAN 17179885568", "DISKV.WATCH k", "DISKV.EXEC k 1 0-1 k 2 INCR k 2 DEL k", "DISKV.EXEC k 0 2 GET k",
		"DISKV.ONCE k 0000018bcfe568000000000000abcdef 1 DISKV.EXEC k 0 2 INCR k",
		"DISKV.RANGE {a}1 {a}9 LIMIT 2 REV", "OBJECT ENCODING k", "CLUSTER GETKEYSINSLOT 7 1", "MEMORY USAGE k", "RENAME {a}1 {a}2", "COPY k k REPLACE DB 0", "INCRBYFLOAT k 0x1.8p3", "INCRBYFLOAT k 1e-4951", "SETRANGE k 990 abc", "GETRANGE k -3 -1",
		"LCS {a}1 {a}2 IDX WITHMATCHLEN MINMATCHLEN 1", "KEYS [a-", "RANDOMKEY", "FLUSHALL ASYNC", "GETEX k PXAT 1700000000001", "EXPIREAT k -1 LT",
	} {
		f.Add([]byte("\x01\x00"), line)
	}
	f.Fuzz(func(t *testing.T, entry []byte, line string) {
		words := strings.Split(line, " ")
		a := make([][]byte, len(words))
		for i, w := range words {
			a[i] = []byte(w)
		}
		run := func(s *kv.Store) (replies []string) {
			s.Begin(1, epoch)
			replies = append(replies, string(s.Apply(nil, entry)))
			c := kv.Command{Args: a, MaxValue: 1000}
			replies = append(replies, string(s.Apply(nil, c.Append(nil))))
			if p, refusal := kv.Prepare(a); refusal == nil {
				replies = append(replies, string(s.Apply(nil, p.Command.Append(nil))))
				reply, ok := s.Query(nil, epoch, p.Command.Append(nil))
				if declined := p.Write && len(reply) == 0; ok && !declined {
					replies = append(replies, string(reply))
				}
			} else {
				replies = append(replies, string(refusal))
			}
			s.Begin(2, epoch+1e9)
			return replies
		}
		s, twin := kv.New(), kv.New()
		replies := run(s)
		for _, reply := range replies {
			requireReply(t, []byte(reply))
		}
		require.Equal(t, replies, run(twin))
		require.Equal(t, s.Digest(), twin.Digest())
		require.Equal(t, s.Digest(), copyOf(t, s).Digest())
	})
}
