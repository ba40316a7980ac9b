package upstream

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/resp"
	"diskv/internal/wire"
)

var (
	goldenStep = golden.Hex(`82 09 0500000000000000 0100000000000000 00001000 10 0000000000000000 6300000000000000 00000000
		0e000000 00000000
		14000000 01000000 02000000 03000000 44454c 01000000 6b`)
	goldenState = golden.Hex(`03000000 683a31 01000000 75 01000000 70 01000000 73 01000000 65 01000000 61 01000000 62
		01 02 03 04
		0500000000000000 0600000000000000 0700000000000000 0800000000000000
		0900000000000000 0a00000000000000 0b00000000000000 0c00000000000000 0d00000000000000 0e00000000000000`)
)

func TestStepFormat(t *testing.T) {
	units := []Unit{{Length: 14}, {Length: 20, Commands: [][][]byte{{[]byte("DEL"), []byte("k")}}}}
	l := Link{Number: 5, MaxValue: 1 << 20, Databases: 16}
	l.Add(&units[0])
	l.Add(&units[1])
	require.Equal(t, goldenStep, l.Next(Step{Kind: Apply, Size: 99}))
	step, err := DecodeStep(goldenStep)
	require.NoError(t, err)
	require.Equal(t, Step{Kind: Apply, Link: 5, Number: 1, MaxValue: 1 << 20, Databases: 16, Size: 99, Units: units}, step)
}

func TestStateFormat(t *testing.T) {
	s := State{
		Address: "h:1", Login: Login{"u", "p", true}, Siblings: "s", Problem: "e", Phase: Copying, DB: 3,
		Link: 5, Steps: 6, FullCopies: 7, PartialSyncs: 8, Position: Position{"a", 9}, Ahead: 10, HeardAt: 11,
		Copy: Copy{Position{"b", 12}, 13, 14, 4},
	}
	require.Equal(t, goldenState, s.Append(nil))
	require.Len(t, goldenState, int(s.Bytes()))
	in := wire.NewReader(goldenState)
	require.Equal(t, s, ReadState(in))
	require.NoError(t, in.Close())
}

func FuzzDecodeStep(f *testing.F) {
	f.Add(goldenStep)
	f.Fuzz(func(t *testing.T, b []byte) {
		if step, err := DecodeStep(b); err == nil {
			require.Equal(t, b, step.Encode(nil))
		}
	})
}

func FuzzReadState(f *testing.F) {
	f.Add(goldenState)
	f.Fuzz(func(t *testing.T, b []byte) {
		in := wire.NewReader(b)
		if s := ReadState(in); in.Close() == nil {
			require.Equal(t, b, s.Append(nil))
		}
	})
}

// sent returns commands as a source sends them.
func sent(lines ...string) string {
	var b []byte
	for _, line := range lines {
		b = resp.AppendCommand(b, bytes.Fields([]byte(line))...)
	}
	return string(b)
}

func TestStreamCountsEveryByte(t *testing.T) {
	long := strings.Repeat("v", arenaBytes)
	pieces := []struct{ text, want string }{
		{sent("SELECT 1"), "[[SELECT 1]] false"},
		{sent("ping"), "[] false"},
		{"\n", "[] false"},
		{sent("REPLCONF GETACK *"), "[] true"},
		{sent("multi", "INCR a", "SET b "+long, "DEL c", "EXEC"), "[[INCR a] [SET b " + long + "] [DEL c]] false"},
		{sent("MULTI", "EXEC"), "[] false"},
		{sent("EXEC"), "[] false"},
		{sent("MULTI", "INCR a", "MULTI", "INCR b", "EXEC"), "[[INCR a] [INCR b]] false"},
		{sent("MULTI", "INCR a", "DISCARD"), "[] false"},
	}
	all := ""
	for _, p := range pieces {
		all += p.text
	}
	s := NewStream(bufio.NewReader(iotest.OneByteReader(strings.NewReader(all+sent("MULTI", "INCR a")))), 1<<20)
	for _, p := range pieces {
		u, asks, err := s.Next()
		require.NoError(t, err)
		require.Equal(t, p.want, fmt.Sprintf("%s %v", u.Commands, asks))
		require.Len(t, p.text, int(u.Length))
	}
	_, _, err := s.Next()
	require.ErrorIs(t, err, io.EOF, "half a transaction is no unit")
}

func TestStreamNamesItsFaults(t *testing.T) {
	for text, want := range map[string]string{
		"SET k v\r\n":         `"SET k v" instead of a command`,
		"*1\r\n$-1\r\n":       `"$-1" instead of a command`,
		"*1\r\n$1\r\nab\r\n":  "longer than announced",
		"*1\r\n$99999999\r\n": "a command of more than 100 bytes",
		sent("SET key " + strings.Repeat("v", 100)):                `SET "key" of more than 100 bytes: raise --max-value-bytes`,
		sent("MULTI", "DEL k", "SET key "+strings.Repeat("v", 50)): `a transaction with SET "key"`,
	} {
		_, _, err := NewStream(bufio.NewReader(strings.NewReader(text)), 100).Next()
		require.ErrorIs(t, err, ErrStream)
		require.ErrorContains(t, err, want)
	}
}

func FuzzStream(f *testing.F) {
	f.Add([]byte(sent("MULTI", "INCR a", "EXEC", "PING")))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, length := NewStream(bufio.NewReader(bytes.NewReader(b)), 1<<10), 0
		for u, _, err := s.Next(); err == nil; u, _, err = s.Next() {
			length += int(u.Length)
			_, err = DecodeStep((&Step{Kind: Apply, Units: []Unit{*u}}).Encode(nil))
			require.NoError(t, err)
		}
		require.LessOrEqual(t, length, len(b))
	})
}
