package kv_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv"
)

func TestEachReaderGetsItsFormOfADisputedSize(t *testing.T) {
	const long, short = "x\x00\xff\xff", "x\x7f\xff"
	m := dialectMachine(t, rdb.AnyDialect)
	m.do("XADD s 1-1 f " + strings.Repeat("x", 16378))
	m.do("XADD s 2-1 f v")
	for options, want := range map[kv.RDBOptions][2]string{
		{}: {"REDIS0014", short},
		{Dialect: rdb.Redis74, Absent: rdb.LongBackSizes}:  {"REDIS0014", short},
		{Dialect: rdb.Valkey91, Absent: rdb.LongBackSizes}: {"VALKEY080", short},
		{Dialect: rdb.Valkey9, ForDiskv: true}:             {"VALKEY080", long},
		{Dialect: rdb.Redis86}:                             {"REDIS0013", long},
	} {
		file, err := m.store.Image().RDB(options)
		require.NoError(t, err)
		var out bytes.Buffer
		_, err = file.WriteTo(&out)
		require.NoError(t, err)
		require.Equal(t, want[0], out.String()[:9])
		require.Contains(t, out.String(), want[1])
	}

	const clone = `EVAL "redis.call('RESTORE', KEYS[1], 0, redis.call('DUMP', 's'))" 1 `
	feed := m.startFeed()
	m.do(clone + "old")
	require.Contains(t, feed.text(), "RESTORE old")
	_, marked := m.store.Feed().UseAfter(rdb.LongBackSizes, 0)
	require.True(t, marked, "the feed of level 0.3 has the long form, so a newer replica must take a full copy")
	require.Contains(t, m.do("DUMP s"), long)
	require.Contains(t, m.do("DISKV.SETTINGS rdb-dialect redis-8.8"), "-ERR")

	m.store.RaiseLevel(release.ShortBackSizes)
	m.do(clone + "new")
	require.Regexp(t, `XSETID new 0-0; XADD new 1-1 f x+; XADD new 2-1 f v; XSETID new 2-1 ENTRIESADDED 2 `, feed.text())
	require.Contains(t, m.do("DUMP s"), short)
	m.do("DISKV.SETTINGS rdb-dialect redis-7.0")
	require.Contains(t, m.do("DUMP s"), long)
}
