package kv_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
)

func machineAt(t *testing.T, level release.Level) *machine {
	t.Helper()
	m := newMachine(t)
	m.store.RaiseLevel(level)
	return m
}

func TestValuesOfRedis8NeedTheirLevel(t *testing.T) {
	for _, pair := range []string{"maxmemory-policy allkeys-lrm", "notify-keyspace-events KEo", "notify-keyspace-events ST", "script-forbidden-commands keys"} {
		_, refusal := kv.Prepare(args(t, "DISKV.SETTINGS "+pair))
		require.Nil(t, refusal)
		require.Regexp(t, "^-ERR", machineAt(t, release.Second).do("DISKV.SETTINGS "+pair))
		m := machineAt(t, release.Third)
		m.expect("DISKV.SETTINGS "+pair, "+OK")
		require.Equal(t, m.store.Setup(), copyOf(t, m.store).Setup())
	}
}

func TestEventsOfReplacedValues(t *testing.T) {
	do := machineAt(t, release.Redis8Values).listen()
	for _, step := range [][2]string{
		{"DISKV.SETTINGS notify-keyspace-events Eoc", ""},
		{"SET k 1", ""},
		{"SET k 2 KEEPTTL", "overwritten k"},
		{"INCR k", ""},
		{"MSET k 1", "overwritten k"},
		{"SADD s a", ""},
		{"SADD s b", ""},
		{"SUNIONSTORE k s", "overwritten k, type_changed k"},
		{"COPY s k REPLACE", "overwritten k"},
		{"SET k 1", "overwritten k, type_changed k"},
		{"RENAME s k", "overwritten k, type_changed k"},
		{"SUNIONSTORE k none", ""},
	} {
		require.Equal(t, step[1], do(step[0]), step[0])
	}
}

func TestEventsOfFields(t *testing.T) {
	m := machineAt(t, release.Redis8Values)
	do := m.listen()
	const event = "__subkeyevent@0__:"
	for _, step := range [][2]string{
		{"DISKV.SETTINGS notify-keyspace-events STIV", ""},
		{"HSET h f 1", ""},
		{"DISKV.SETTINGS notify-keyspace-events STIVh", ""},
		{"HSET h f 1 gg 2", "__subkeyspace@0__:h hset|1:f,2:gg, " + event + "hset 1:h|1:f,2:gg, __subkeyspaceitem@0__:h\nf hset, " +
			"__subkeyspaceitem@0__:h\ngg hset, __subkeyspaceevent@0__:hset|h 1:f,2:gg"},
		{"DISKV.SETTINGS notify-keyspace-events TA", ""},
		{"HSETNX h f 1", ""},
		{"HINCRBY h n 1", event + "hincrby 1:h|1:n"},
		{"HDEL h n no n", event + "hdel 1:h|1:n"},
		{"HEXPIRE h 100 FIELDS 2 f no", event + "hexpire 1:h|1:f"},
		{"HPERSIST h FIELDS 2 f gg", event + "hpersist 1:h|1:f"},
		{"HGETDEL h FIELDS 2 gg no", event + "hdel 1:h|2:gg"},
		{"HSETEX h EX 1 FIELDS 1 f 1", event + "hset 1:h|1:f, " + event + "hexpire 1:h|1:f"},
	} {
		require.Equal(t, step[1], do(step[0]), step[0])
	}
	m.sleep(2 * time.Second)
	require.Equal(t, event+"hexpired 1:h|1:f", do("DEL h"))
}

func TestScriptsLackForbiddenCommands(t *testing.T) {
	m := machineAt(t, release.ForbiddenInScripts)
	setting := kv.GroupSettings[slices.IndexFunc(kv.GroupSettings, func(g *kv.GroupSetting) bool { return g.Name == "script-forbidden-commands" })]
	_, refusal := setting.Parse([]byte(setting.Format(-1)))
	require.Empty(t, refusal, "an image has room for all names")
	m.expect("DISKV.SETTINGS script-forbidden-commands flushall", "+OK")
	require.Contains(t, m.do("EVAL return(redis.call([[FlushAll]])) 0"), "Unknown command")
	require.Equal(t, "+OK\r\n", m.do("EVAL return(redis.call([[flushdb]])) 0"))
}
