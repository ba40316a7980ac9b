package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/upstream"
)

// deepEdits have a document, which may be absent, an edit, and the result at a Redis with json-auto-create-deep-paths yes.
// They follow its documentation.
var deepEdits = [][3]string{
	{`{"a":{"keep":1}}`, `SET k $.a.b.c 5`, `{"a":{"keep":1,"b":{"c":5}}}`},
	{`{"a":{}}`, `SET k a.b.c 5 NX`, `{"a":{"b":{"c":5}}}`},
	{`{"a":{}}`, `SET k $.a.b.c 5 XX`, `{"a":{}}`},
	{`{"a":{}}`, `SET k $.a.b 5`, `{"a":{"b":5}}`},
	{`{"a":3}`, `SET k $.a.b.c 5`, `{"a":3}`},
	{`{"a":[{}]}`, `SET k $.a[0].b.c 5`, `{"a":[{"b":{"c":5}}]}`},
	{`{"a":{},"b":{"c":1},"s":"str"}`, `SET k $.*.c 7`, `{"a":{"c":7},"b":{"c":7},"s":"str"}`},
	{`{"a":{},"b":{"c":1}}`, `SET k $['a','b'].c 7 NX`, `{"a":{"c":7},"b":{"c":1}}`},
	{`{"n":1,"a":[{}]}`, `SET k $..n 2`, `{"n":2,"a":[{"n":2}]}`},
	{``, `SET k $.a.b.c 5`, `{"a":{"b":{"c":5}}}`},
	{``, `MSET k $.a.b 5 k $.d.e 6`, `{"a":{"b":5},"d":{"e":6}}`},
	{`{"a":{"c":{"x":1}},"b":{}}`, `MERGE k $.*.c {"y":2}`, `{"a":{"c":{"x":1,"y":2}},"b":{"c":{"y":2}}}`},
	{`{}`, `ARRAPPEND k $.a.tags "red" "blue"`, `{"a":{"tags":["red","blue"]}}`},
	{`{}`, `ARRINSERT k .tags 0 1`, `{"tags":[1]}`},
	{`{}`, `ARRINSERT k $.tags 1 1`, `{}`},
	{`{}`, `STRAPPEND k $.d.name "hi"`, `{"d":{"name":"hi"}}`},
	{`[{"n":1},{},{"n":"x"}]`, `NUMINCRBY k $[*].n 2`, `[{"n":3},{"n":2},{"n":"x"}]`},
	{`[{"id":1},{"id":2}]`, `NUMINCRBY k $[?(@.id==2)].s.n 1`, `[{"id":1},{"id":2,"s":{"n":1}}]`},
	{`{}`, `NUMMULTBY k $.n 2`, `{}`},
}

// editedAtSource returns a follower that has got a document and a marked edit, its feed, and the reply to the edit's step.
func editedAtSource(t *testing.T, document, edit string) (f *follower, feed, reply string) {
	t.Helper()
	f = streamingAt(t, release.Current)
	written := f.startFeed()
	if document != "" {
		f.stream(quoted("JSON.SET k $ " + document))
	}
	reply = f.apply(f.next(upstream.Step{Kind: upstream.Apply}, quoted(strings.ReplaceAll(edit, "'", `"`))))
	return f, written.text(), reply
}

func TestAGroupAndItsStandbyCreateTheDeepPathsOfTheSource(t *testing.T) {
	for _, e := range deepEdits {
		f, feed, reply := editedAtSource(t, e[0], "DEEP.JSON."+e[1])
		require.Equal(t, stepDone, reply, e[1])
		standby := streamingAt(t, release.Current)
		standby.replayFeed(feed, "")
		for _, each := range []*follower{f, standby} {
			require.Contains(t, each.do("JSON.GET k"), "\n"+e[2]+"\r", e[1])
		}
	}
}

func TestADeepPathThatCannotBeFollowedStopsTheLink(t *testing.T) {
	const document, remedy = `{"a":{"n":1},"b":{}}`, "json-auto-create-deep-paths, and that setting is unknown: give the user"
	for edit, want := range map[string]string{
		"DEEP-HIDDEN.JSON.SET k $.x.y 1":                       stepDone,
		"DEEP-HIDDEN.JSON.NUMINCRBY k $.*.n 1":                 remedy,
		"DEEP-HIDDEN.JSON.MSET k $.a.n 2 k $.x.y 1":            remedy,
		"DEEP-UNKNOWN.JSON.SET k $.b.n 1":                      stepDone,
		"DEEP-UNKNOWN.JSON.SET k $.x.y 1":                      remedy,
		"DEEP.JSON.NUMINCRBY k $.x.y true":                     "bad input number",
		"DEEP.JSON.SET k $" + strings.Repeat(".x", 129) + " 1": "128 arrays and objects",
	} {
		f, _, reply := editedAtSource(t, document, edit)
		require.Contains(t, reply, want, edit)
		require.Equal(t, want != stepDone, strings.Contains(f.do("JSON.GET k"), document), edit)
	}
	f := streamingAt(t, release.Fourth)
	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Apply}, "DEEP.JSON.SET k $ 1")), "lacks the command")
}

func TestALinkGoesOnWithoutACopyWhenTheSourceTellsItsSetting(t *testing.T) {
	const edit = "JSON.NUMINCRBY k $.*.n 1"
	f, _, reply := editedAtSource(t, `{"a":{"n":1},"b":{}}`, "DEEP-UNKNOWN."+edit)
	require.Contains(t, reply, "give the user +info")
	require.NotEmpty(t, f.store.Source().ID, "the group keeps its place in the stream")

	require.Equal(t, stepDone, f.do("DISKV.FOLLOW source:6379"))
	f.claim()
	f.must(upstream.Step{Kind: upstream.Continue, Text: "next"})
	f.stream(edit)
	require.Contains(t, f.do("JSON.GET k"), `{"a":{"n":2},"b":{}}`)
}
