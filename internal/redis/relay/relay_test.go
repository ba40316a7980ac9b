package relay_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
)

func parse(t *testing.T, encoded []byte) [][]byte {
	t.Helper()
	args, err := resp.NewCommandReader(bytes.NewReader(encoded), resp.Options{}).ReadCommand()
	require.NoError(t, err)
	return args
}

func TestAPrefixHasItsWords(t *testing.T) {
	command, turn := resp.Words("BRPOP jobs 0"), resume.Turn{Publisher: 1, Number: 2}
	for want, prefix := range map[string]relay.Prefix{
		"BRPOP jobs 0":              {},
		"DISKV.OP s 7 BRPOP jobs 0": {Session: []byte("s"), Seq: 7},
		"DISKV.AWAITED " + string(turn.Append(nil)) + " BRPOP jobs 0": {Turn: turn},
		"DISKV.RESUME BRPOP jobs 0":                                   {Resumes: true},
		"DISKV.RESUME DISKV.VITAL BRPOP jobs 0":                       {Resumes: true, Vital: true},
		"DISKV.OP.FRESH s 7 BRPOP jobs 0":                             {Session: []byte("s"), Seq: 7, Fresh: true},
		"DISKV.WAIT 500 0 BRPOP jobs 0":                               {Millis: 500},
		"DISKV.WAIT 500 42 DISKV.OP s 7 BRPOP jobs 0":                 {Millis: 500, Ticket: 42, Session: []byte("s"), Seq: 7},
	} {
		args := parse(t, prefix.Append(nil, command))
		require.Equal(t, want, string(bytes.Join(args, []byte(" "))))
		cut, rest := relay.Cut(args)
		require.Equal(t, prefix, cut)
		require.Equal(t, command, rest)
	}
}

func TestAMalformedPrefixStays(t *testing.T) {
	for _, line := range []string{"DISKV.AWAITED x PING", "DISKV.OP s 0 PING", "DISKV.OP s x PING", "DISKV.OP s 1", "DISKV.WAIT 0 0 PING", "DISKV.WAIT 1 -1 PING", "DISKV.WAIT 1 9223372036854775807 PING"} {
		prefix, rest := relay.Cut(resp.Words(line))
		require.Zero(t, prefix, line)
		require.Equal(t, resp.Words(line), rest)
	}
}

func FuzzCut(f *testing.F) {
	f.Add([]byte("DISKV.WAIT 5 1 DISKV.OP s 7 GET k"))
	f.Add([]byte("DISKV.RESUME GET k"))
	f.Add([]byte("DISKV.VITAL SELECT 1"))
	f.Fuzz(func(t *testing.T, line []byte) {
		args := bytes.Split(line, []byte(" "))
		_, rest := relay.Cut(args)
		require.NotEmpty(t, rest, "a command keeps its name")
	})
}
