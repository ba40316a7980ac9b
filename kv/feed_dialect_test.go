package kv_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv"
)

func dialectMachine(t *testing.T, d rdb.Dialect) *machine {
	t.Helper()
	m := newMachine(t).atSecondLevel()
	m.store.RaiseLevel(release.ReplicaDialects)
	require.Equal(t, "+OK\r\n", m.do("DISKV.SETTINGS rdb-dialect "+d.String()))
	return m
}

func libraryUsing(name, table, body string) string {
	return fmt.Sprintf(`FUNCTION LOAD "#!lua name=%s\n%s.register_function('%[1]s', function() %[3]s end)"`, name, table, body)
}

func TestTheFeedSpeaksTheDialect(t *testing.T) {
	const id, claim = "1700000000000-0", "XGROUP CREATECONSUMER x g c; XCLAIM x g c 0 1700000000000-0 TIME 1700000000000 RETRYCOUNT 1 FORCE JUSTID; "
	dialects := []rdb.Dialect{rdb.AnyDialect, rdb.Redis62, rdb.Redis86}
	steps := []struct {
		line  string
		feeds []string // by dialect; the last one also holds for the rest
	}{
		{"RPUSH l a b c", []string{"RPUSH l a b c"}},
		{"BLMPOP 0 2 none l RIGHT COUNT 2", []string{"RPOP l 2"}},
		{"LMPOP 1 l left", []string{"LPOP l"}},
		{"XADD x IDMP p i * f 1", []string{"XADD x " + id + " f 1", "XADD x " + id + " f 1",
			"MULTI; XADD x " + id + " f 1; XCFGSET x IDMP-DURATION 100 IDMP-MAXSIZE 100; XIDMPRECORD x p i " + id + "; EXEC"}},
		{"XADD x IDMP p i * f 1", []string{""}},
		{"XCFGSET x IDMP-MAXSIZE 5", []string{"", "", "XCFGSET x IDMP-DURATION 100 IDMP-MAXSIZE 5"}},
		{"XGROUP CREATE x g 0", []string{"XGROUP CREATE x g 0-0 MKSTREAM"}},
		{"XREADGROUP GROUP g c STREAMS x >", []string{
			"MULTI; " + claim + "XGROUP SETID x g " + id + "; XGROUP SETID x g " + id + " ENTRIESREAD 1; EXEC",
			"MULTI; " + claim + "XGROUP SETID x g " + id + "; EXEC",
			"MULTI; " + claim + "XGROUP SETID x g " + id + " ENTRIESREAD 1; EXEC"}},
		{"XTRIM x MAXLEN 0", []string{"XTRIM x MAXLEN 0"}},
		{"XNACK x g FAIL IDS 1 " + id, []string{"MULTI; XGROUP CREATECONSUMER x g ; XACK x g " + id + "; EXEC"}},
		{"XSETID x 1800000000000", []string{"XSETID x 1800000000000-0 ENTRIESADDED 1 MAXDELETEDID 0-0", "XSETID x 1800000000000-0",
			"XSETID x 1800000000000-0 ENTRIESADDED 1 MAXDELETEDID 0-0"}},
		{`EVAL "redis.call('spublish', 'news', 'hi')" 0`, []string{"SPUBLISH news hi", "", "SPUBLISH news hi"}},
	}
	for i, d := range dialects {
		m := dialectMachine(t, d)
		feed := m.startFeed()
		for _, step := range steps {
			m.do(step.line)
			require.Equal(t, step.feeds[min(i, len(step.feeds)-1)], feed.text(), "%v: %s", d, step.line)
		}
		_, found := m.store.Feed().UseAfter(d.Lacks(), 0)
		require.False(t, found, d)
	}
}

func TestTheFeedNamesWhatSomeReplicasLack(t *testing.T) {
	for line, want := range map[string]string{
		libraryUsing("plain", "redis", "local server = {} return server"): `libraries of functions: library "plain"`,
		libraryUsing("v", "server", ""):                                   `libraries that use the table server or other names of Valkey: library "v"`,
		libraryUsing("v", "redis", "return server.call('ping')"):          `libraries that use the table server or other names of Valkey: library "v"`,
		libraryUsing("c", "redis", "return os.clock()"):                   `libraries that use the table os: library "c"`,
		"HSETEX h EX 9 FIELDS 1 f v":                                      `hash fields that expire: hash "h" in database 0`,
	} {
		m := dialectMachine(t, rdb.AnyDialect)
		m.startFeed()
		m.do(line)
		d := rdb.Redis70
		if strings.Contains(line, "plain") {
			_, err := m.store.Image().RDB(kv.RDBOptions{Dialect: d})
			require.NoError(t, err)
			d = rdb.Redis62
		}
		use, _ := m.store.Feed().UseAfter(d.Lacks(), 0)
		require.Equal(t, want, fmt.Sprint(use.Feature, ": ", use.By))
		_, found := m.store.Feed().UseAfter(d.Lacks(), m.store.Feed().End().Offset)
		require.False(t, found)
		_, err := m.store.Image().RDB(kv.RDBOptions{Dialect: d})
		require.EqualError(t, err, fmt.Sprintf("%s cannot go to the dialect %v, which lacks %v", use.By, d, use.Feature))
		_, err = m.store.Image().RDB(kv.RDBOptions{Dialect: rdb.Valkey9})
		require.NoError(t, err)
	}
}

func TestAFileHasTheLowestVersionThatHoldsItsContent(t *testing.T) {
	m := dialectMachine(t, rdb.AnyDialect)
	magic := func(o kv.RDBOptions) string {
		var b bytes.Buffer
		file, err := m.store.Image().RDB(o)
		require.NoError(t, err)
		_, err = file.WriteTo(&b)
		require.NoError(t, err)
		return b.String()[:9]
	}
	for _, step := range [][2]string{
		{"SET k v", "REDIS0009"}, {"XADD x 1 f v", "REDIS0009"}, {"XADD x 2 f v", "REDIS0009"}, {"XGROUP CREATE x g 0", "REDIS0009"},
		{"XREADGROUP GROUP g c STREAMS x >", "REDIS0009"}, {"XTRIM x MAXLEN 1", "REDIS0010"}, {"DEL x", "REDIS0009"},
		{libraryUsing("l", "redis", ""), "REDIS0010"}, {"XADD x IDMP p i * f v", "REDIS0010"}, {"HSETEX h EX 9 FIELDS 1 f v", "REDIS0012"},
	} {
		m.do(step[0])
		require.Equal(t, step[1], magic(kv.RDBOptions{}), step[0])
	}
	require.Equal(t, "VALKEY080", magic(kv.RDBOptions{Dialect: rdb.Valkey9}))
	require.Equal(t, "REDIS0013", magic(kv.RDBOptions{Dialect: rdb.Valkey9, ForDiskv: true}))
	_, err := m.store.Image().RDB(kv.RDBOptions{Dialect: rdb.Valkey9, Needed: rdb.Producers})
	require.ErrorContains(t, err, `stream "x" in database 0`)
}

func TestNewDialectsNeedTheirLevel(t *testing.T) {
	require.Equal(t, "-ERR argument(s) must be one of the following: auto, redis-7.0, redis-7.2, redis-7.4, valkey-9\r\n",
		secondMachine(t).do("DISKV.SETTINGS rdb-dialect redis-6.2"))
}

// The members have the same feed in each dialect, and with all details a replica has the same data.
func TestAReplicaOfADialectHasTheSameData(t *testing.T) {
	for _, d := range []rdb.Dialect{rdb.AnyDialect, rdb.Redis86} {
		f := newFeedTrial(t, release.Second, int(d))
		for _, s := range []*kv.Store{f.live.store, f.twin.store, f.replica.store} {
			s.RaiseLevel(release.ReplicaDialects)
		}
		f.run("DISKV.SETTINGS", "rdb-dialect", d.String())
		for n := range 30 {
			f.round(n, nil)
		}
	}
}
