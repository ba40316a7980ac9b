package follow

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/upstream"
	"diskv/internal/sys/sockets"
	"diskv/server/config"
	"diskv/tests/support/bubble"
)

func TestOnlyAMemberOfTheSourceGetsThePassword(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for answer, member := range map[string]bool{
			"*4\r\n$7\r\nservice\r\n$5\r\nplain\r\n$10\r\ncluster_id\r\n$3\r\nabc\r\n": true,
			"*2\r\n$10\r\ncluster_id\r\n$3\r\ndef\r\n":                                 false,
			"-NOAUTH Authentication required.\r\n":                                     false,
			"+OK\r\n":                                                                  false,
		} {
			l, err := sockets.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			heard := make(chan string)
			go func() {
				defer close(heard)
				if conn, err := l.Accept(); err == nil {
					_, _ = io.WriteString(conn, answer+"+OK\r\n")
					all, _ := io.ReadAll(conn)
					_ = conn.Close()
					heard <- string(all)
				}
			}()
			source := upstream.State{Address: "the one of REPLICAOF", Siblings: "abc " + l.Addr().String(), Login: upstream.Login{Password: "sesame"}}
			s, err := dial(t.Context(), new(config.Options), l.Addr().String(), &source, 1024)
			if member {
				require.NoError(t, err)
				s.close()
			} else {
				require.ErrorContains(t, err, "no member of the source's group")
			}
			require.Equal(t, member, strings.Contains(<-heard, "sesame"), answer)
			require.NoError(t, l.Close())
		}
	})
}
