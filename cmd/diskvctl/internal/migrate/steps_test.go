package migrate

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/switchover"
)

func look(*Move, context.Context) error { return nil }

// afterEachStep stops a command after each of its requests, and passes the world on: at once, after the end of a pause,
// and after a restart of Redis.
func afterEachStep(t *testing.T, before []Command, command Command, then func(*world)) {
	t.Helper()
	for n, stopped := 1, true; stopped; n++ {
		for _, meanwhile := range []func(*world){func(*world) {}, func(w *world) { w.now += pauseTime }, (*world).restartRedis} {
			w := newWorld(t, before...)
			_, stopped = w.run(command, n)
			meanwhile(w)
			w.advance()
			t.Logf("stopped after %d requests, in the phase %v", n, w.move.Phase)
			then(w)
		}
	}
}

func (w *world) requireSwitched() {
	w.t.Helper()
	require.Empty(w.t, w.must((*Move).Switch).Problem)
	require.True(w.t, w.groupWrites() && w.redisLinked())
	require.Equal(w.t, w.settings[oldAddress], w.file)
	require.Equal(w.t, replicaUser, w.file["masteruser"])
	require.NotEqual(w.t, "group", w.file["masterauth"])
	require.Equal(w.t, []string{"+psync", "+replconf", "+ping"}, w.replicaRules[3:])
	require.Equal(w.t, "redis-8.8", w.settings[memberAddress][dialectSetting])
	w.requireLocks()
}

func (w *world) requireBack() {
	w.t.Helper()
	if w.move.Phase != switchover.Following {
		w.must((*Move).Back)
	}
	require.True(w.t, w.redisWrites() && w.link.Following())
	require.Equal(w.t, ownSettings(), w.settings)
	require.Equal(w.t, w.settings[oldAddress], w.file)
}

func TestASwitchCanBeRepeatedOrUndoneAfterEachStep(t *testing.T) {
	afterEachStep(t, nil, (*Move).Switch, func(w *world) {
		w.requireSwitched()
		w.requireBack()
	})
	afterEachStep(t, nil, (*Move).Switch, (*world).requireBack)
}

func TestTheWayBackCanBeRepeatedAfterEachStep(t *testing.T) {
	afterEachStep(t, []Command{(*Move).Switch}, (*Move).Back, func(w *world) {
		w.requireBack()
		w.requireSwitched()
	})
}

func TestFinishCanBeRepeatedAfterEachStep(t *testing.T) {
	afterEachStep(t, []Command{(*Move).Switch}, (*Move).Finish, func(w *world) {
		require.Equal(t, "none", w.must((*Move).Finish).Phase)
		require.Nil(t, w.replicaRules)
		require.Equal(t, ownSettings()[memberAddress], w.settings[memberAddress])
		w.requireLocks()
	})
	end, _ := newWorld(t).run((*Move).Finish, -1)
	require.ErrorContains(t, end.err, "--force")
}

func TestEveryWaitEndsWithItsCause(t *testing.T) {
	copying := info{"master_link_status": "down", "master_sync_in_progress": "1", "master_sync_read_bytes": "7"}
	for want, shown := range map[string][2]info{
		"the-key":          {copying, {"feed_refusal": "the-key"}},
		"full copy":        {copying},
		"gets no link":     {{"master_link_status": "down"}},
		"append-only file": {{"aof_rewrite_scheduled": "1"}},
		"behind the group": {{"master_repl_offset": "0"}},
		"is loading":       {{"loading": "1"}},
	} {
		w := newWorld(t, (*Move).Switch)
		w.shownOfRedis, w.shownOfGroup = shown[0], shown[1]
		end, _ := w.run((*Move).Back, -1)
		require.ErrorContains(t, end.err, want)
		require.True(t, w.groupWrites())
		require.Contains(t, w.must(look).Problem, shown[1]["feed_refusal"])
	}
	for _, state := range []string{"connecting", "copying", "streaming"} {
		w := newWorld(t)
		w.shownOfGroup = info{"source_state": state, "slave_repl_offset": "0"}
		end, _ := w.run(start, -1)
		require.ErrorContains(t, end.err, "still "+state)
	}
}

func TestAReplicaThatCouldBePromotedIsReportedAndLocked(t *testing.T) {
	w := newWorld(t, (*Move).Switch)
	w.settings[replicaAddress], w.settings["s:1"] = ownSettings()[replicaAddress], ownSettings()["s:1"]
	require.Contains(t, w.must(look).Problem, "could promote replica:1")
	w.requireSwitched()
	w.settings[replicaAddress]["role"] = "master"
	require.Contains(t, w.must(look).Problem, "replica:1 is a second primary")

	w = newWorld(t)
	delete(w.settings, replicaAddress)
	end, _ := w.run((*Move).Switch, -1)
	require.ErrorContains(t, end.err, "could promote a replica")
	require.True(t, w.redisWrites())
}

func TestTheWayBackWaitsForAReplicaThatHasJustReturned(t *testing.T) {
	for _, flags := range []string{"slave", "slave,disconnected", "s_down,slave"} {
		w := newWorld(t, (*Move).Switch)
		w.replicaFlags = flags
		w.copyingUntil = w.now + 3*nearly
		w.requireBack()
		require.GreaterOrEqual(t, w.now, w.copyingUntil, flags)
	}
}

func TestAnOutdatedDialectIsNamedAndReplaced(t *testing.T) {
	upgraded := func() *world {
		w := newWorld(t)
		require.Empty(t, w.must((*Move).Switch).Problem)
		w.settings[memberAddress][dialectSetting] = "redis-8.6"
		require.Contains(t, w.must(look).Problem, "is redis-8.6, but old:1 needs redis-8.8")
		return w
	}
	upgraded().requireSwitched()

	w := upgraded()
	w.shownOfRedis = info{"master_link_status": "down"}
	w.run((*Move).Back, -1)
	require.Equal(t, "redis-8.8", w.settings[memberAddress][dialectSetting])
}

func TestTheGroupMayHaveNoMoreDatabasesThanTheOldPrimary(t *testing.T) {
	const remedy = "option set databases 4"
	w := newWorld(t)
	w.settings[oldAddress][databasesSetting] = "4"
	for _, command := range []Command{(*Move).Switch, (*Move).Back} {
		w.settings[memberAddress][databasesSetting] = "16"
		end, _ := w.run(command, -1)
		require.ErrorContains(t, end.err, remedy)
		if !w.redisWrites() {
			require.Contains(t, w.must(look).Next, remedy)
		}
		w.settings[memberAddress][databasesSetting] = "4"
		require.Empty(t, w.must(command).Problem)
	}
}

func TestARepeatedWayBackUnlocksAServerThatWasDown(t *testing.T) {
	for _, address := range []string{replicaAddress, "s:2"} {
		w := newWorld(t, (*Move).Switch)
		locked := w.settings[address]
		delete(w.settings, address)
		require.Contains(t, w.must((*Move).Back).Problem, address)
		w.settings[address] = locked
		require.Contains(t, w.must(look).Problem, address)
		w.requireBack()
		require.Empty(t, w.must(look).Problem)
	}
}

func TestARepeatedSwitchGoesOnBesideAnUnreachableReplica(t *testing.T) {
	w := newWorld(t, (*Move).Switch)
	delete(w.settings, replicaAddress)
	w.settings[oldAddress]["masterauth"] = "outdated"
	w.settings["s:1"]["quorum"] = "2"
	end, _ := w.run((*Move).Switch, -1)
	require.ErrorContains(t, end.err, "could promote a replica")
	require.True(t, w.redisLinked())
	require.Equal(t, unreachableQuorum, w.settings["s:1"]["quorum"])
}

func TestARepeatedSwitchRepairsTheLoginAndTheWayBackDeletesIt(t *testing.T) {
	w := newWorld(t, (*Move).Switch)
	w.settings[oldAddress]["masteruser"] = ""
	w.settings[oldAddress]["masterauth"] = "group"
	w.requireSwitched()
	w.replicaRules = nil
	w.requireSwitched()
	w.requireBack()
	require.Nil(t, w.replicaRules)
}
