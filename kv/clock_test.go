package kv_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

// The store keeps deadlines in log time, which may be years off. Commands take
// and return dates by the wall clock of their batch.
func TestDatesUseWallTime(t *testing.T) {
	for _, ahead := range []time.Duration{0, time.Hour, -time.Hour, 73 * 365 * 24 * time.Hour, -50 * 365 * 24 * time.Hour} {
		t.Run(ahead.String(), func(t *testing.T) {
			m := newMachine(t)
			m.store.SetWallOffset(int64(ahead))
			at := epoch/int64(time.Second) + int64(ahead/time.Second) + 10
			seconds, millis := fmt.Sprintf(":%d\r\n", at), fmt.Sprintf(":%d\r\n", at*1000)
			for i, line := range []string{
				"SET k v EXAT %d", "SET k v PXAT %d000", "EXPIREAT k %d", "PEXPIREAT k %d000", "GETEX k EXAT %d", "GETEX k PXAT %d000",
			} {
				m.do("SET k v")
				require.NotContains(t, m.do(fmt.Sprintf(line, at)), "-", line)
				require.Equal(t, ":10000\r\n", m.do("PTTL k"), line)
				require.Equal(t, seconds, m.do("EXPIRETIME k"), line)
				require.Equal(t, millis, m.do("PEXPIRETIME k"), line)
				if i%2 == 0 {
					m.do(fmt.Sprintf(line, at-10))
					require.Equal(t, ":0\r\n", m.do("EXISTS k"), "%s: that is now", line)
				}
			}
			m.do("SET k v EX 10")
			require.Equal(t, seconds, m.do("EXPIRETIME k"))

			// A correction of the clock changes the date, but not the time to
			// live.
			m.store.SetWallOffset(int64(ahead + time.Hour))
			require.Equal(t, ":10000\r\n", m.do("PTTL k"))
			require.Equal(t, fmt.Sprintf(":%d\r\n", at+3600), m.do("EXPIRETIME k"))
		})
	}
}

// A session continues at a group whose log time is years off. A session that
// one group has forgotten does not start again at another.
func TestGroupsOfAClusterShareSessionTime(t *testing.T) {
	_, b, o := goldenMove(t)
	b.now += 73 * int64(365*24*time.Hour)
	chunk, err := o.Chunk(nil, 1<<20)
	require.NoError(t, err)
	require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)))
	id := kv.NewSessionID(epoch, 7)
	require.Equal(t, ":2\r\n", b.do(once(id, 3, "foo", "INCR foo")), "the reply of that time")
	require.Equal(t, ":3\r\n", b.do(once(id, 4, "foo", "INCR foo")))
	require.Equal(t, "$1\r\nx\r\n", b.do("GET bar"), "its time to live has not passed")
	b.sleep(kv.SessionLifetime)
	require.Contains(t, b.do(once(id, 4, "foo", "INCR foo")), "-SESSIONEXPIRED")
}

func TestLeapEndsKeysAndNoSession(t *testing.T) {
	m := newMachine(t)
	id := kv.NewSessionID(m.now, 7)
	m.expect("SET token secret EX 600", "+OK")
	require.Equal(t, ":1\r\n", m.do(once(id, 1, "n", "INCR n")))
	m.store.Leap(2 * time.Hour)
	m.sleep(2 * time.Hour)
	require.Equal(t, ":1\r\n", m.do(once(id, 1, "n", "INCR n")), "the retry of a write in flight")
	require.Equal(t, ":2\r\n", m.do(once(id, 2, "n", "INCR n")))
	m.expect("EXISTS token", ":0")
	m.sleep(kv.SessionLifetime)
	require.Contains(t, m.do(once(id, 2, "n", "INCR n")), "-SESSIONEXPIRED")
}
