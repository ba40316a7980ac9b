package transport

import (
	"bytes"
	"encoding/hex"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// tapped is the dialler's end of a pipe to another socket address. It records the sent bytes.
type tapped struct {
	net.Conn
	sent bytes.Buffer
}

func (*tapped) RemoteAddr() net.Addr { return &net.UnixAddr{Name: "other"} }

func (c *tapped) Write(b []byte) (int, error) {
	c.sent.Write(b)
	return c.Conn.Write(b)
}

// verifies reports whether a member at the address "here" accepts a dialler.
func verifies(s Secret, dial func(*tapped)) bool {
	near, far := net.Pipe()
	done := make(chan bool)
	go func() {
		_, _ = far.Read(make([]byte, 1))
		ok := s.Verify(far, "here")
		_ = far.Close()
		done <- ok
	}()
	dial(&tapped{Conn: near})
	_ = near.Close()
	return <-done
}

func TestChallengeAdmitsOnlyMembers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const s = Secret("secret")
		var recorded []byte
		require.True(t, verifies(s, func(c *tapped) {
			require.NoError(t, s.Prove(t.Context(), c, "here"))
			recorded = c.sent.Bytes()
		}))
		require.True(t, verifies(s, func(c *tapped) { require.NoError(t, s.Prove(t.Context(), c.Conn, "alias")) }), "the same socket")
		require.False(t, verifies(s, func(c *tapped) { require.Error(t, s.Prove(t.Context(), c, "there")) }), "a relayed challenge")
		require.False(t, verifies(s, func(c *tapped) { require.Error(t, Secret("guess").Prove(t.Context(), c, "here")) }))
		require.False(t, verifies("", func(c *tapped) { require.Error(t, Secret("").prove(c, "here", socketAddress(c))) }))
		require.False(t, verifies(s, func(c *tapped) {
			_, _ = exchange(c, recorded[:challengeSize], challengeSize)
			_, err := exchange(c, recorded[challengeSize:], 1)
			require.ErrorIs(t, err, io.EOF, "a stranger gets no proof")
		}), "a replay")
	})
}

func TestDiallerRefusesItsOwnProof(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(far, far) }()
		require.ErrorIs(t, Secret("secret").Prove(t.Context(), near, "here"), errProof)
	})
}

func TestGoldenProof(t *testing.T) {
	require.Equal(t, "a6bb7a0f287516b04d753efadcf11362bf64fe2252f6bc655663a68f5564295a", hex.EncodeToString(Secret("secret").proof([]byte("1"), []byte("2"), "A")))
}
