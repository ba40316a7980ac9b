package conn

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestAWatchSeesEachEnd(t *testing.T) {
	for name, end := range map[string]func(*peer){
		"the client leaves":             func(p *peer) { _ = p.socket.Close() },
		"the client sends, then leaves": func(p *peer) { p.send("a\r\n"); _ = p.socket.Close() },
		"the member hangs up":           func(p *peer) { p.conn.HangUp() },
		"the member stops":              func(p *peer) { p.conn.pool.Stop() },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				watching, ended := make(chan struct{}), make(chan struct{})
				p := connect(t, func(c *Conn) {
					defer c.In.WatchEnd(func() { close(ended) })()
					close(watching)
					<-ended
				})
				p.send("call\r\n")
				<-watching
				end(p)
				<-ended
			})
		})
	}
}

func TestAClientGoesOnAfterAWatch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ends := make(chan struct{}, 1)
		p := connect(t, func(c *Conn) { c.In.WatchEnd(func() { ends <- struct{}{} })() })
		for range 3 {
			p.send("call\r\n")
			require.Equal(t, "call", p.next())
			<-ends
			for range 2 * pollAfter {
				p.send("a\r\n")
				require.Equal(t, "a", p.next())
			}
		}
	})
}
