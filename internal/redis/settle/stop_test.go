package settle_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
)

func change(k key) settle.Request { return settle.Request{Logged: true, Changes: true, Keys: k} }

func TestAFailedReadStopsOnlyTheWritesToItsKeys(t *testing.T) {
	var stop settle.Stop
	stop.NoteRead(key("typed"), []byte("-WRONGTYPE as in Redis\r\n"), 0)
	stop.NoteRead(key("moved"), []byte("-MOVED 1 there\r\n"), 0)
	require.False(t, stop.IsActive())

	stop.NoteRead(key("k"), []byte("-OOM too large\r\n"), 0)
	require.Equal(t, verdict.Unread, stop.Refusal(change("k"), 0))
	require.Equal(t, verdict.Unread, stop.Refusal(change("*"), 0), "a script may change any key")
	require.Empty(t, stop.Refusal(change("other"), 0))
	require.Empty(t, stop.Refusal(settle.Request{Logged: true, Keys: key("k")}, 0), "the read of a proxy")

	require.False(t, stop.CaughtUp(2*time.Second), "a shared connection stays open")
	for _, now := range []time.Duration{time.Second / 2, time.Minute, time.Minute + time.Second} {
		stop.Drained(now)
		require.NotEmpty(t, stop.Refusal(change("k"), time.Hour), "the rest of the pipeline may be far behind")
	}
	stop.Drained(time.Minute + 2*time.Second)
	require.False(t, stop.IsActive())
}

func TestManyFailedReadsStandForAllKeys(t *testing.T) {
	var unread settle.Unread
	for i := range 2000 {
		unread.Add(key(strconv.Itoa(i)))
		require.True(t, unread.MayChange(key(strconv.Itoa(i))))
		require.Equal(t, i >= 1024, unread.MayChange(key("other")))
	}
}

func TestALibraryThatNeverFallsSilentLosesItsConnection(t *testing.T) {
	var stop settle.Stop
	require.False(t, stop.Note(settle.Caller{}, []byte("-TRYAGAIN later\r\n"), 0))
	require.Equal(t, "TRYAGAIN later", stop.Invitation())
	require.False(t, stop.CaughtUp(time.Second))
	require.True(t, stop.CaughtUp(2*time.Second))
	stop.Silence()
	require.False(t, stop.IsActive())
}

func TestMembersAndProxiesEndTheirOwnStops(t *testing.T) {
	for kind, reply := range map[settle.CallerKind]string{settle.Member: "-MISCONF low disk\r\n", settle.Proxy: "-" + verdict.LongRead + "\r\n"} {
		var stop settle.Stop
		c := settle.Caller{Kind: kind}
		require.False(t, stop.Note(c, []byte(reply), 0))
		stop.Silence()
		refusal := []byte("-" + stop.Refusal(change("k"), time.Hour) + "\r\n")
		require.Contains(t, string(refusal), "TRYAGAIN")
		require.False(t, stop.Note(c, refusal, 0), "its own refusal")
		stop.NoteRead(key("k"), refusal, 0)
		stop.Resume()
		require.False(t, stop.IsActive())
		require.True(t, stop.Note(c, []byte("-TRYAGAIN another cause\r\n"), 0))
	}
}
