package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/internal/state/upstream"
)

func streamingAt(t *testing.T, level release.Level) *follower {
	t.Helper()
	f := streaming(t)
	f.store.RaiseLevel(level)
	return f
}

// quoted protects the words of a command from the parser of lines.
func quoted(line string) string { return "'" + strings.ReplaceAll(line, " ", "' '") + "'" }

func TestAFullFilterDoesNotStopTheLink(t *testing.T) {
	lines := []string{"BF.RESERVE f 0.001 1 NONSCALING", "BF.ADD f a", "BF.ADD f b", "BF.MADD f c d;BF.ADD f e;SET last 1"}
	f := streamingAt(t, release.ModuleStreams)
	f.stream(lines...)
	require.Equal(t, ":1\r\n", f.do("BF.CARD f"))
	old := streamingAt(t, release.Third)
	require.Contains(t, old.apply(old.next(upstream.Step{Kind: upstream.Apply}, lines...)), "filter is full")
}

// replayFeed passes the text of a feed to a follower, with a mark before each JSON edit.
func (f *follower) replayFeed(text, mark string) {
	f.t.Helper()
	for line := range strings.SplitSeq(text, "; ") {
		if line != "" && line != "MULTI" && line != "EXEC" {
			f.stream(quoted(strings.Replace(line, "JSON.", mark+"JSON.", 1)))
		}
	}
}

// jsonEdits has a document, an edit, and the result in Valkey. That is empty if diskv lacks that meaning.
var jsonEdits = [][3]string{
	{`["a",true,7,1.5,[1],null]`, `CLEAR k $.*`, `["",false,0,0.0,[],null]`},
	{`[1,2,3,4,5]`, `ARRTRIM k $ -3 3`, `[1,2,3,4]`},
	{`{"a":[1,2,3]}`, `ARRTRIM k .a 1 -1`, `{"a":[]}`},
	{`[]`, `ARRINSERT k $ -1 7`, `[7]`},
	{`{"a":[{"b":1},{},3]}`, `SET k $.a[*].b 2`, `{"a":[{"b":2},{"b":2},3]}`},
	{`{"a":{"b":1}}`, `SET k $..b 2`, `{"a":{"b":2}}`},
	{`{"a":1}`, `SET k $..b 2`, `{"a":1}`},
	{`{"a":1}`, `SET k $ [2]`, `[2]`},
	{`{"a":{}}`, `MSET k $.a 1 k $.a.b 2 k $.c 3`, `{"a":1,"c":3}`},
	{`[1.5,2]`, `NUMINCRBY k $[0,0] 1.5`, `[3,2]`},
	{`[9223372036854775807]`, `NUMINCRBY k $[0] 1`, `[9.223372036854776e18]`},
	{`{"n-1":4}`, `NUMMULTBY k n-1 0.5`, `{"n-1":2}`},
	{`[{"a":1},{"a":2},{"a":"x"},{}]`, `DEL k $[?(@.a!=1)]`, `[{"a":1},{"a":"x"},{}]`},
	{`[{"a":1,"b":{"a":1}},5]`, `DEL k $[0][?(@.a==1)]`, `[5]`},
	{`{"a":1,"b":3}`, `NUMINCRBY k $.*[?(@>2)] 1`, `{"a":1,"b":4}`},
	{`"a"`, `STRAPPEND k "b"`, `"ab"`},
	{`[1,2,3]`, `DEL k $[::-1]`, ``},
	{`{}`, `SET k $["a/b"] 1`, ``},
	{`"a"`, `STRAPPEND k "\u0000b"`, ``},
}

func TestAGroupAndItsStandbyEndWithTheDocumentsOfAValkey(t *testing.T) {
	standby := streamingAt(t, release.Current)
	for _, e := range jsonEdits {
		f := streamingAt(t, release.Current)
		feed := f.startFeed()
		f.stream(quoted("JSON.SET k $ "+e[0]), "PEXPIREAT k 9000000000000")
		reply := f.apply(f.next(upstream.Step{Kind: upstream.Apply}, quoted("VALKEY.JSON."+e[1])))
		if e[2] == "" {
			require.Contains(t, reply, "lacks the meaning", e[1])
			continue
		}
		require.Equal(t, stepDone, reply, e[1])
		standby.replayFeed(feed.text(), "")
		for _, each := range []*follower{f, standby} {
			require.Contains(t, each.do("JSON.GET k"), "\n"+e[2]+"\r", e[1])
			require.Equal(t, strings.HasPrefix(e[1], "SET k $ "), each.do("PEXPIRETIME k") == ":-1\r\n", e[1])
		}
	}
}

func TestAValkeyEndsWithTheDocumentsOfTheGroup(t *testing.T) {
	m, valkey := dialectMachine(t, rdb.Valkey9), streamingAt(t, release.Current)
	m.store.RaiseLevel(release.Current)
	feed := m.startFeed()
	merges := [][3]string{{`{"a":{"b":1}}`, `MERGE k $.a {"b":null,"c":2}`}, {`{"a":[1,2]}`, `MERGE k $.a[0] null`}, {`{"a":1}`, `MERGE k $.a null`}}
	for _, e := range append(merges, jsonEdits...) {
		for _, line := range []string{"JSON.SET k $ " + e[0], "PEXPIREAT k 9000000000000", "JSON." + e[1]} {
			m.do(quoted(line))
		}
		text := feed.text()
		require.NotContains(t, text, "MERGE")
		valkey.replayFeed(text, "VALKEY.")
		for _, read := range []string{"JSON.GET k", "PEXPIRETIME k"} {
			require.Equal(t, m.do(read), valkey.do(read), text)
		}
	}
	m.do(quoted(`JSON.SET k $ {"a":[1,2,3],"b":0}`))
	feed.text()
	m.do("JSON.ARRTRIM k $.a -2 -1")
	m.do("JSON.ARRAPPEND k a 4")
	require.Equal(t, "JSON.SET k $.a [2,3]; JSON.ARRAPPEND k $.a 4", feed.text())
	_, marked := m.store.Feed().UseAfter(rdb.RedisEdits, 0)
	require.False(t, marked)

	m.do("DISKV.SETTINGS rdb-dialect auto")
	m.do("JSON.CLEAR k")
	_, marked = m.store.Feed().UseAfter(rdb.RedisEdits, 0)
	require.True(t, marked, "without its dialect, a Valkey needs a full copy")
}
