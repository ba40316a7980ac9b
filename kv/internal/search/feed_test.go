package search_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

// The feed has each key that goes with an index. Only diskv sees the definitions in it.
func TestAReplicaOfTheFeedHasTheSameKeys(t *testing.T) {
	m, replica, ran := newMachine(t), newMachine(t), map[string]bool{}
	m.do("DISKV.FEED seed")
	cursor, _ := m.store.Feed().Seek(m.store.Feed().End())
	for _, step := range []struct{ line, keys string }{
		{"FT.CREATE j SCHEMA t TAG", "3"}, {"FT._CREATEIFNX j SCHEMA t TAG", "3"}, {"FT.DEL i d:1", "2"},
		{"FT.ALTER i SCHEMA ADD u TAG", "3"}, {"FT._ALTERIFNX i SCHEMA ADD v TAG", "3"},
		{"FT.ALIASADD a i", "3"}, {"FT._ALIASADDIFNX b i", "3"}, {"FT.ALIASUPDATE a j", "3"}, {"FT.ALIASDEL a", "3"}, {"FT._ALIASDELIFX b", "3"},
		{"FT.DROPINDEX i", "3"}, {"FT.DROPINDEX i DD", "1"}, {"FT._DROPINDEXIFX i DD", "1"},
		{"FT.DROP i KEEPDOCS", "3"}, {"FT.DROP i", "1"}, {"FT._DROPIFX i", "1"},
	} {
		for _, line := range []string{"FT._CREATEIFNX i PREFIX 1 d: SCHEMA t TAG", "HSET d:1 t x", "HSET d:2 t y", "HSET other t x"} {
			m.do(line)
		}
		require.Contains(t, []string{"OK", "1"}, m.do(step.line), step.line)
		ran[strings.ToLower(strings.Fields(step.line)[0])] = true

		var feed []byte
		for end := m.store.Feed().End().Offset; cursor.Offset() < end; {
			feed = append(feed, cursor.Next(end)...)
		}
		commands := resp.NewCommandReader(bytes.NewReader(feed), resp.Options{})
		args, err := commands.ReadCommand()
		for ; err == nil; args, err = commands.ReadCommand() {
			require.NotContains(t, strings.ToUpper(string(args[0])), "FT.", step.line)
			kvtest.RequireReply(t, replica.store.Apply(nil, replica.encode(indexdef.FromStream(args))))
		}
		require.ErrorIs(t, err, io.EOF)
		require.Equal(t, m.store.Image().Indexes(), replica.store.Image().Indexes(), step.line)
		replica.expect("DBSIZE", step.keys, "KEYS *", m.do("KEYS *"), "HGETALL d:1", m.do("HGETALL d:1"))
	}
	for _, spec := range kv.Commands().All() {
		require.True(t, spec.Group != "search" || !spec.IsWrite() || ran[spec.Name], "%s needs a step", spec.Name)
	}
}
