package request_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/state/audience"
	"diskv/internal/state/clienttag"
	"diskv/internal/wire"
	"diskv/kv/internal/request"
	"diskv/kv/internal/session"
)

// epoch is the birth of the sessions in ns.
const epoch = 1_700_000_000 * 1e9

// goldenCommands are encodings on disk. They must never change.
var goldenCommands = map[string]struct {
	command request.Command
	want    string
}{
	"plain": {
		request.Command{MaxValue: 8 << 20, Args: [][]byte{[]byte("SET"), []byte("k"), []byte("")}},
		"01 00 00008000 03000000 03000000 534554 01000000 6b 00000000",
	},
	"in a session": {
		request.Command{
			Session: session.NewID(epoch, 0x0102030405060708), Seq: 300,
			Args: [][]byte{[]byte("INCR"), []byte("n")},
		},
		"01 01 00000000 0068e5cf8b010000 0807060504030201 2c01000000000000 02000000 04000000 494e4352 01000000 6e",
	},
	"in a pipeline": {
		request.Command{Follows: true, Args: [][]byte{[]byte("a")}},
		"04 01 00 00000000 01000000 01000000 61",
	},
	"with a client": {
		request.Command{Client: clienttag.New("h:1", "n"), Follows: true, Args: [][]byte{[]byte("a")}},
		"05 03 01 683a31 6e 04 01 00 00000000 01000000 01000000 61",
	},
	"on a low disk": {
		request.Command{Client: clienttag.New("h:1", "n"), Follows: true, LowDisk: true, Args: [][]byte{[]byte("a")}},
		"05 03 01 683a31 6e 04 06 01 00 00000000 01000000 01000000 61",
	},
	"opening a count": {
		request.Command{OpensCount: true, ReplyBound: 0x10002, Args: [][]byte{[]byte("a")}},
		"07 02000100 01 00 00000000 01000000 01000000 61",
	},
	"counted": {
		request.Command{Follows: true, LowDisk: true, Counted: true, Args: [][]byte{[]byte("a")}},
		"04 06 08 01 00 00000000 01000000 01000000 61",
	},
	"with a user": {
		request.Command{User: "u", Args: [][]byte{[]byte("x")}},
		"01 80 00000000 01000000 75 01000000 01000000 78",
	},
	"waiting": {
		request.Command{Waiting: true, Args: [][]byte{[]byte("x")}},
		"01 40 00000000 01000000 01000000 78",
	},
	"in a database": {
		request.Command{DB: 3, Args: [][]byte{[]byte("X")}},
		"01 02 00000000 03 10 01000000 01000000 58",
	},
	"with an audience": {
		request.Command{Audience: request.ShardAudience, Args: [][]byte{[]byte("a")}},
		"01 10 00000000 01000000 01000000 61",
	},
	"with counts": {
		request.Command{Counts: audience.AppendCount([]byte{1}, audience.TopicOf(audience.Pattern, []byte("*")), 2), Args: [][]byte{[]byte("a")}},
		"03 00 00000000 00 00 0000000000000000 01000000 01000000 61 09000000 01 01 02000000 0100 2a",
	},
	"with rights": {
		request.Command{
			Session: session.NewID(epoch, 1), Seq: 2, User: "u", UserBorn: 7, Owner: request.OwnedByMembers, Purpose: request.ForMigrate,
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
			require.Len(t, want, tc.command.Size())
			back, err := request.DecodeCommand(want)
			require.NoError(t, err)
			require.Equal(t, tc.command.User, back.User)
			require.Equal(t, tc.command.Waiting, back.Waiting)
			require.Equal(t, tc.command.DB, back.DB)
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
				_, err := request.DecodeCommand(want[:n])
				require.Error(t, err, "cut at %d", n)
			}
		})
	}
}

func TestAUserAloneSetsNoOtherField(t *testing.T) {
	c := goldenCommands["with a user"]
	back, err := request.DecodeCommand(golden.Hex(c.want))
	require.NoError(t, err)
	require.Equal(t, c.command, back)
}

func TestDecodeCommandRejectsInvalidDatabases(t *testing.T) {
	for _, wrong := range []string{"00 10", "00 00", "03 03", "03 41"} {
		_, err := request.DecodeCommand(golden.Hex("01 02 00000000 " + wrong + " 01000000 01000000 58"))
		require.Error(t, err, wrong)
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
			_, err := request.DecodeCommand(golden.Hex(tc.in))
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
		c, err := request.DecodeCommand(in)
		if err != nil {
			return
		}
		require.Equal(t, in, c.Append(nil), "every command has one encoding")
	})
}
