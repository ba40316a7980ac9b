package relay_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
)

func TestEachCommandOfARunTakesANumber(t *testing.T) {
	head := (&relay.Run{Session: []byte("s"), Seq: relay.FirstShared, Commands: 5}).Append(nil)
	require.Equal(t, "*4\r\n$9\r\nDISKV.RUN\r\n$1\r\ns\r\n$13\r\n1000000000000\r\n$1\r\n5\r\n", string(head))
	var run relay.Run
	require.True(t, run.Begin(parse(t, head)))
	next := func(sent relay.Prefix) relay.Prefix {
		prefix, rest := run.Cut(parse(t, sent.Append(nil, resp.Words("PING"))))
		require.Equal(t, resp.Words("PING"), rest)
		return prefix
	}

	require.Equal(t, relay.Prefix{Resumes: true, Session: []byte("s"), Seq: relay.FirstShared}, next(relay.Prefix{Resumes: true}))
	for _, own := range []relay.Prefix{{Turn: resume.Turn{Publisher: 1, Number: 2}}, {Session: []byte("other"), Seq: 7}} {
		require.Equal(t, own, next(own))
	}
	run.Skip()
	require.Equal(t, relay.Prefix{Session: []byte("s"), Seq: relay.FirstShared + 4}, next(relay.Prefix{}))
	require.Zero(t, next(relay.Prefix{}), "the run has ended")
}

func FuzzRun(f *testing.F) {
	for _, numbers := range []string{"1000000000000 1000", "1000000000001 1000", "1000000000000 0", "7 2", "x 2", "9223372036854775807 2", "1"} {
		f.Add([]byte("DISKV.RUN s " + numbers))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		var run relay.Run
		if isHead := run.Begin(bytes.Split(line, []byte(" "))); !isHead {
			require.Zero(t, run)
			return
		}
		require.Positive(t, run.Commands)
		require.True(t, relay.SameRound(run.Seq, run.Seq+uint64(run.Commands)-1), "its numbers belong to one round")
	})
}
