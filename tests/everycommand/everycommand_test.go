package everycommand

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

// newCommand is one that no list of this package knows: NEW key [key ...] [LEFT | RIGHT] [COUNT count].
var newCommand = &command{name: "new", parameters: []parameter{
	{name: "key", kind: "key", flags: []string{"multiple"}},
	{kind: "oneof", flags: []string{"optional"}, parts: []parameter{{kind: "pure-token", token: "LEFT"}, {kind: "pure-token", token: "RIGHT"}}},
	{name: "count", kind: "integer", token: "COUNT", flags: []string{"optional"}},
}}

func TestACommandGetsACallForEachOption(t *testing.T) {
	require.Equal(t, lines("NEW @key @key", "NEW @key @key LEFT", "NEW @key @key RIGHT", "NEW @key @key COUNT 3", "NEW @key"), callsOf(newCommand))
}

func TestANewCommandIsNotLeftOut(t *testing.T) {
	require.False(t, exempt(newCommand))
	require.False(t, exempt(&command{name: "new"}))
	require.True(t, exempt(&command{name: "cluster new"}))
	require.False(t, exempt(&command{name: "cluster new", parameters: newCommand.parameters}))
}

func TestACommandMustSucceedOnAValueThatCanBeCold(t *testing.T) {
	p := &plan{command: newCommand, calls: lines("NEW @key"), suits: [][]*kind{nil}}
	require.ErrorContains(t, p.check(), "no call of NEW succeeds")
	p.suits[0] = []*kind{missing}
	require.ErrorContains(t, p.check(), "no call of NEW succeeds")
	p.suits[0] = []*kind{missing, list}
	require.NoError(t, p.check())
}

func TestRepliesDifferOnlyByTimeAndChance(t *testing.T) {
	read := func(text string) resp.Value {
		raw := strings.ReplaceAll(text, " ", "\r\n") + "\r\n"
		v, err := resp.NewReplyReader(strings.NewReader(raw), resp.ReplyOptions{}).ReadReply()
		require.NoError(t, err)
		return v
	}
	for _, pair := range []struct {
		command, want, got string
		equal              bool
	}{
		{"llen", ":20", ":21", false},
		{"llen", ":0", "_", false},
		{"zscore", ",1.5", ",2.5", false},
		{"lrange", "*1 +member:01", "*1 +member:02", false},
		{"lrange", "*1 +member:01", "*0", false},
		{"pttl", ":2000000000", ":1999999950", true},
		{"pttl", ":2000000000", ":1999999000", false},
		{"xadd", "+4000000000000-0", "+4000000000050-0", true},
		{"xinfo consumers", "*2 +idle :3", "*2 +idle :50", true},
		{"xinfo consumers", "*2 +pending :3", "*2 +pending :4", false},
		{"spop", "+member:01", "+member:02", true},
		{"spop", "+member:01", "+other", false},
		{"diskv.slot", ":1", ":2", true},
		{"diskv.slot", ":1", "-IOERR", false},
	} {
		c := comparison{command: &command{name: pair.command}, elapsed: 100 * time.Millisecond}
		require.Equal(t, pair.equal, c.equal(read(pair.want), read(pair.got)), "%+v", pair)
	}
}
