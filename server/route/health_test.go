package route

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/resp"
)

func FuzzReadVerdict(f *testing.F) {
	f.Add([]byte("*3\r\n:1\r\n$6\r\nonline\r\n$4\r\nfail\r\n"))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		reply, _ := resp.NewReplyReader(bytes.NewReader(encoded), resp.ReplyOptions{}).ReadReply()
		if health := readVerdict(reply, 1, 2); health != nil {
			require.Len(t, health, 2)
			require.Subset(t, GroupHealth{Online, Loading, Failed}, health)
		}
	})
}
