package kv_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/internal/state/switchover"
)

func TestAGuardedMoveRefusesWhatTheOldPrimaryLacks(t *testing.T) {
	f, guard := switched(t), switchover.Edit{Phase: switchover.Switched, Guarded: true}
	require.Contains(t, f.move(guard), "needs feature level 0.4")
	f.store.RaiseLevel(release.GuardedWayBack)
	f.do("JSON.SET earlier $ 1")
	f.do("HSET h f v")
	require.Equal(t, stepDone, f.move(guard))
	f.restart()
	refused := []string{
		"JSON.SET k $ 1", "BF.ADD b x", "HEXPIRE h 100000 FIELDS 1 f", "COPY earlier k DB 2", libraryUsing("v", "server", ""),
		`EVAL "redis.call('SET', 'part', 1) redis.pcall('JSON.SET', 'k', '$', 1)" 0`, `DISKV.EXEC "" 0 3 SET part 1 3 BF.ADD b x`,
	}
	requireRefusals := func() {
		for _, line := range refused {
			require.Regexp(t, `^-ERR not executed: .*"[kbhv]".* would close the way back`, f.do(line), line)
		}
		require.Equal(t, ":0\r\n", f.do("EXISTS k b part"))
		require.Equal(t, "*0\r\n", f.do("FUNCTION LIST"))
	}
	requireRefusals()
	require.Contains(t, f.do(`DISKV.EXEC "" 0 3 BF.ADD b x 2 DEL b`), "would close the way back")
	for _, undo := range []string{"5 HPERSIST h FIELDS 1 f", "4 HSET h f w", "2 DEL h"} {
		require.Regexp(t, `"h".* would close the way back`, f.do(`DISKV.EXEC "" 0 6 HEXPIRE h 100000 FIELDS 1 f `+undo))
	}
	require.Equal(t, ":1\r\n", f.do("HSET h other v"))
	_, marked := f.store.Feed().UseAfter(rdb.Essential|rdb.OfModules, 0)
	require.False(t, marked)

	f.now += int64(2 * time.Hour)
	requireRefusals()
	require.Nil(t, f.store.Feed())

	for _, line := range []string{"DEL earlier", "HSET h g v", libraryUsing("plain", "redis", ""), "DISKV.SETTINGS replica-modules ReJSON", "JSON.SET k $ 1", `DISKV.FOLLOW ""`} {
		require.NotContains(t, f.do(line), "ERR", line)
	}
	for _, line := range refused {
		require.NotContains(t, f.do(line), "ERR", line)
	}
}

// Only one member gets that client, so the others would refuse what it has stored.
func TestAClientThatBeginsToTrackDuringAPauseChangesNoRefusal(t *testing.T) {
	f := switched(t)
	f.store.RaiseLevel(release.Current)
	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Switched, Guarded: true}))
	f.store.PauseEvery(1, func() bool {
		f.store.Observe(new(seen))
		return true
	})
	require.Contains(t, f.do(libraryUsing("v", "server", "")), "would close the way back")
	require.NotNil(t, f.store.Observed())
}
