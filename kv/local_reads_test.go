package kv

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/origin"
)

func encodeWords(words string) []byte {
	return (&Command{Args: bytes.Fields([]byte(words))}).Append(nil)
}

// footprintOf returns the keys of an encoded command, or * if it may touch more.
func footprintOf(encoded []byte) string {
	var keys []string
	if !New().Footprint(encoded, func(key []byte) { keys = append(keys, string(key)) }) {
		return "*"
	}
	return strings.Join(keys, " ")
}

func TestFootprints(t *testing.T) {
	for words, want := range map[string]string{
		"GET a": "a", "MSET a 1 b 2": "a b", "MOVE a 1": "a", "LMOVE a b LEFT LEFT": "a b", "XREAD STREAMS a b 0 0": "a b",
		"GEORADIUS a 0 0 1 km STORE b": "a b", "DISKV.EVICT 1 0 a 3 b": "a b", "PUBLISH news x": "",
		"JSON.MSET a $ 1 b $ 2": "a b", "JSON.MGET a b $": "a b", "JSON.DEBUG MEMORY a": "a",
		"DISKV.EXEC a 1 0-1 w 2 INCR a 3 PUBLISH news x 2 DEL b": "w a b",
		"FT.CREATE i SCHEMA f TAG":                               "", "FT.ALTER i SCHEMA ADD g TAG": "", "FT.GET i a": "*", "FT._LIST": "*", "FT.DROPINDEX i DD": "*",

		"DISKV.EXEC a 0 2 INCR a 1 FLUSHDB": "*", "EVAL x 1 a": "*", "FCALL_RO f 1 a": "*", "SORT_RO a BY w*": "*",
		"FLUSHALL": "*", "SWAPDB 0 1": "*", "KEYS x": "*", "DBSIZE": "*", "DISKV.ACL x y": "*", "DISKV.SETTINGS a b": "*", "NONSENSE a": "*",
	} {
		require.Equal(t, want, footprintOf(encodeWords(words)), words)
	}
	for kind, want := range map[origin.Kind]string{origin.Command: "a", origin.Attempt: "a", origin.Piece: "", origin.Mark: "", origin.Whole: "*"} {
		require.Equal(t, want, footprintOf(origin.Head{Kind: kind}.Append(nil, encodeWords("DEL a"))), kind)
	}
	require.Equal(t, "*", footprintOf([]byte{0xf0}))
}

func TestAnUpperBoundOfTheTimeShowsInNoReply(t *testing.T) {
	s := New()
	s.RaiseLevel(release.Current)
	s.Begin(1, 1e9)
	for _, words := range []string{"SET a 1 EX 100", "SET b 1", "HSETEX h EX 100 FIELDS 1 f v", "XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >"} {
		require.NotEqual(t, byte('-'), s.Apply(nil, encodeWords(words))[0], words)
	}
	for words, answered := range map[string]bool{
		"GET a": true, "PTTL b": true, "PEXPIRETIME a": true, "HGETALL h": true, "XRANGE s - +": true,
		"PTTL a": false, "HTTL h FIELDS 1 f": false, "XPENDING s g - + 1": false, "XINFO CONSUMERS s g": false,
		"EVAL_RO return(redis.call('ttl','a')) 0": false, "EVAL_RO return(redis.call('time')) 0": false,
	} {
		_, _, ok := s.QueryOn(QueryTerms{TimeIsBound: true}, nil, 2e9, encodeWords(words))
		require.Equal(t, answered, ok, words)
	}
	_, long, ok := s.QueryOn(QueryTerms{TimeIsBound: true, Long: true, Allowance: 1}, nil, 2e9, encodeWords("DISKV.EXEC a 0 2 HGETALL h 2 PTTL a"))
	require.False(t, ok, "a long read may meet the time later")
	require.Nil(t, long)
}

func TestOnlyANewGroupReadsLocally(t *testing.T) {
	fresh, upgraded := New(), New()
	upgraded.Begin(1, 1e9)
	joining := NewSharded(2)
	for _, s := range []*Store{fresh, upgraded, joining} {
		s.RaiseLevel(release.Current)
	}
	require.True(t, fresh.LocalReads())
	require.False(t, upgraded.LocalReads())

	command, err := joining.SetupCommand(upgraded.Setup())
	require.NoError(t, err)
	joining.Begin(1, 1e9)
	joining.Apply(nil, command)
	require.False(t, joining.LocalReads(), "a group follows its cluster")
}
