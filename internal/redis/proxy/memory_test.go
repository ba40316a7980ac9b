package proxy_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
)

func TestALateReplyGivesUpItsTurn(t *testing.T) {
	s := newScript(t)
	s.Proxy = proxy.New(proxy.Options{Members: []string{"a"}, Catalog: catalog{}, Name: "p", MaxBuffers: 1 << 20})
	s.pass(proxy.ProbeInterval)
	begin := func(size int) talk {
		c := talk{s.Open(), s}
		c.say("LPOP k")
		c.greet()
		if s.Status().Sessions == 0 {
			c.seed("1")
		}
		c.answer("DISKV.OP.FRESH .* LPOP k", "$9000000", strings.Repeat("x", size))
		return c
	}
	begin(1 << 20)
	late, next := begin(100_000), begin(100_000)
	require.True(t, late.AdmitReplies())
	require.False(t, next.AdmitReplies())
	s.pass(proxy.ProbeInterval)
	require.True(t, next.AdmitReplies())
	require.False(t, late.AdmitReplies())

	next.answer("", strings.Repeat("x", 2<<20))
	s.pass(proxy.ProbeInterval)
	require.False(t, late.AdmitReplies(), "only one reply at a time may be far above the limit")
}
