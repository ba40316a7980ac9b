package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/state/audience"
	"diskv/internal/state/clienttag"
	"diskv/internal/wire"
	"diskv/kv"
)

// goldenCommands are encodings on disk. They must never change.
var goldenCommands = map[string]struct {
	command kv.Command
	want    string
}{
	"plain": {
		kv.Command{MaxValue: 8 << 20, Args: [][]byte{[]byte("SET"), []byte("k"), []byte("")}},
		"01 00 00008000 03000000 03000000 534554 01000000 6b 00000000",
	},
	"in a session": {
		kv.Command{
			Session: kv.NewSessionID(epoch, 0x0102030405060708), Seq: 300,
			Args: [][]byte{[]byte("INCR"), []byte("n")},
		},
		"01 01 00000000 0068e5cf8b010000 0807060504030201 2c01000000000000 02000000 04000000 494e4352 01000000 6e",
	},
	"in a pipeline": {
		kv.Command{Follows: true, Args: [][]byte{[]byte("a")}},
		"04 01 00 00000000 01000000 01000000 61",
	},
	"with a client": {
		kv.Command{Client: clienttag.New("h:1", "n"), Follows: true, Args: [][]byte{[]byte("a")}},
		"05 03 01 683a31 6e 04 01 00 00000000 01000000 01000000 61",
	},
	"on a low disk": {
		kv.Command{Client: clienttag.New("h:1", "n"), Follows: true, LowDisk: true, Args: [][]byte{[]byte("a")}},
		"05 03 01 683a31 6e 04 06 01 00 00000000 01000000 01000000 61",
	},
	"opening a count": {
		kv.Command{OpensCount: true, ReplyBound: 0x10002, Args: [][]byte{[]byte("a")}},
		"07 02000100 01 00 00000000 01000000 01000000 61",
	},
	"counted": {
		kv.Command{Follows: true, LowDisk: true, Counted: true, Args: [][]byte{[]byte("a")}},
		"04 06 08 01 00 00000000 01000000 01000000 61",
	},
	"with an audience": {
		kv.Command{Audience: kv.ShardAudience, Args: [][]byte{[]byte("a")}},
		"01 10 00000000 01000000 01000000 61",
	},
	"with counts": {
		kv.Command{Counts: audience.AppendCount([]byte{1}, audience.TopicOf(audience.Pattern, []byte("*")), 2), Args: [][]byte{[]byte("a")}},
		"03 00 00000000 00 00 0000000000000000 01000000 01000000 61 09000000 01 01 02000000 0100 2a",
	},
	"with rights": {
		kv.Command{
			Session: kv.NewSessionID(epoch, 1), Seq: 2, User: "u", UserBorn: 7, Owner: kv.OwnedByMembers, Purpose: kv.ForMigrate,
			Args: [][]byte{[]byte("DEL"), []byte("n")},
		},
		"02 81 00000000 0068e5cf8b010000 0100000000000000 0200000000000000 01000000 75 02 04 0700000000000000 02000000 03000000 44454c 01000000 6e",
	},
}

func TestCommandsHaveGoldenBytes(t *testing.T) {
	for name, tc := range goldenCommands {
		t.Run(name, func(t *testing.T) {
			want := golden.Hex(tc.want)
			require.Equal(t, want, tc.command.Append(nil))
			require.Equal(t, append([]byte("x"), want...), tc.command.Append([]byte("x")))
			back, err := kv.DecodeCommand(want)
			require.NoError(t, err)
			require.Equal(t, tc.command.Session, back.Session)
			require.Equal(t, tc.command.Seq, back.Seq)
			require.Equal(t, tc.command.Follows, back.Follows)
			require.Equal(t, tc.command.OpensCount, back.OpensCount)
			require.Equal(t, tc.command.ReplyBound, back.ReplyBound)
			require.Equal(t, tc.command.Counted, back.Counted)
			require.Equal(t, tc.command.LowDisk, back.LowDisk)
			require.Equal(t, tc.command.Client, back.Client)
			require.Equal(t, tc.command.MaxValue, back.MaxValue)
			require.Equal(t, tc.command.Audience, back.Audience)
			require.Equal(t, tc.command.Counts, back.Counts)
			require.Len(t, back.Args, len(tc.command.Args))
			for i, arg := range tc.command.Args {
				require.Equal(t, string(arg), string(back.Args[i]))
			}
			for n := range want {
				_, err := kv.DecodeCommand(want[:n])
				require.Error(t, err, "cut at %d", n)
			}
		})
	}
}

func TestDecodeCommandRejectsInvalidInput(t *testing.T) {
	tests := map[string]struct {
		in   string
		want error
	}{
		"trailing byte":    {"01 00 00000000 01000000 01000000 61 00", wire.ErrTrailing},
		"count too large":  {"01 00 00000000 ffffffff 01000000 61", wire.ErrShort},
		"length too large": {"01 00 00000000 01000000 ffffffff 61", wire.ErrTooLong},
		"unknown version":  {"03 00 00000000 01000000 01000000 61", nil},
		"without rights":   {"02 00 00000000 00 00 0000000000000000 01000000 01000000 61", nil},
		"unknown owner":    {"02 00 00000000 04 00 0000000000000000 01000000 01000000 61", nil},
		"unknown purpose":  {"02 00 00000000 00 ff 0000000000000000 01000000 01000000 61", nil},
		"unknown flag":     {"01 02 00000000 01000000 01000000 61", nil},
		"no arguments":     {"01 00 00000000 00000000", nil},
		"no session":       {"01 01 00000000 0000000000000000 0000000000000000 0100000000000000 01000000 01000000 61", nil},
		"no number":        {"01 01 00000000 0100000000000000 0100000000000000 0000000000000000 01000000 01000000 61", nil},
		"birth too late":   {"01 01 00000000 ffffffffffffffff 0100000000000000 0100000000000000 01000000 01000000 61", wire.ErrBadValue},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			_, err := kv.DecodeCommand(golden.Hex(tc.in))
			require.Error(t, err)
			require.Contains(t, err.Error(), "decode command: offset ")
			if tc.want != nil {
				require.ErrorIs(t, err, tc.want)
			}
		})
	}
}

func FuzzDecodeCommand(f *testing.F) {
	for _, tc := range goldenCommands {
		f.Add(golden.Hex(tc.want))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		c, err := kv.DecodeCommand(in)
		if err != nil {
			return
		}
		require.Equal(t, in, c.Append(nil), "every command has one encoding")
	})
}

// The fuzzer gives a store arbitrary log entries, and arbitrary commands in
// well-formed entries.
func FuzzApply(f *testing.F) {
	for _, tc := range goldenCommands {
		f.Add(golden.Hex(tc.want), "SET k v EX 10")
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
