package tracer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/push"
)

type recorder struct {
	member bool
	lines  []string
}

func (r *recorder) Relays() bool { return r.member }

func (r *recorder) Push(m *push.Message) bool {
	r.lines = append(r.lines, string(m.Body))
	return true
}

func TestMembersGetNoLinesFromTheLog(t *testing.T) {
	var ms Monitors
	client, member := &recorder{}, &recorder{member: true}
	ms.Set(client, true)
	ms.Set(member, true)
	ms.Trace(3, "lua", [][]byte{[]byte("SET"), []byte("a\"\n\xff"), make([]byte, maxTrace)}, true)
	require.Empty(t, member.lines)
	require.Len(t, client.lines, 1)
	require.Contains(t, client.lines[0], ` [3 lua] "SET" "a\"\n\xff" "..."`+"\r\n")

	ms.Set(client, false)
	ms.Set(member, false)
	require.False(t, ms.Any())
}
