package mark

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

func FuzzPosition(f *testing.F) {
	const golden = "*7\r\n:0\r\n:2\r\n:3\r\n:4\r\n:1\r\n:9\r\n*3\r\n:5\r\n:6\r\n$3\r\na:1\r\n"
	table := []Position{{ID: 5, Servers: []string{"a:1"}, Incarnation: 6}}
	require.Equal(f, golden, string(Position{Incarnation: 2, Slot: 3, Date: 9, Digest: 4, Awaiting: true, groups: table}.Append(nil)))
	read := func(b []byte) (Position, error) {
		v, _ := resp.NewReplyReader(bytes.NewReader(b), resp.ReplyOptions{}).ReadReply()
		return readPosition(v)
	}
	f.Add([]byte(golden))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, err := read(b); err == nil {
			again, err := read(p.Append(nil))
			require.NoError(t, err)
			require.Equal(t, p, again)
		}
	})
}
