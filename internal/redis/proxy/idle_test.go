package proxy_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
)

func TestIdleConnectionsMoveAFewAtATime(t *testing.T) {
	s := newScript(t)
	var all []talk
	for range 100 {
		c := talk{s.Open(), s}
		c.say("GET k")
		c.greet()
		c.answer("GET k", "$-1")
		all = append(all, c)
	}
	s.states["a"] = "dead"
	s.pass(time.Second)
	linked := func() (n int) {
		for _, c := range all {
			if _, address := c.Link(); address == "b" {
				n++
			}
		}
		return n
	}
	require.Equal(t, 32, linked())
	all[99].say("GET k")
	require.Equal(t, 33, linked(), "a command waits for no idle connection")
	for i, c := range all[:99] {
		c.greet()
		if i%32 == 31 {
			s.pass(proxy.ProbeInterval)
		}
	}
	require.Equal(t, 100, linked())
	require.EqualValues(t, 99, s.Status().Resumed)
}

func TestProbesHurryForASecondWhenTheChosenMemberFails(t *testing.T) {
	for _, state := range []string{"silent", "no"} {
		s := newScript(t)
		s.pass(time.Second)
		require.Equal(t, proxy.ProbeInterval, s.Members().Interval())
		s.setAll(state)
		s.pass(proxy.ProbeInterval)
		require.Less(t, s.Members().Interval(), proxy.ProbeInterval/4, "also without a waiting command")
		s.pass(time.Second)
		require.Equal(t, proxy.ProbeInterval, s.Members().Interval())
	}
}

func TestTheProxyLeavesAMemberThatItsLeaderDoesNotHear(t *testing.T) {
	s := newScript(t)
	s.unheard = map[string]string{"c": "b"}
	s.pass(time.Second)
	require.Equal(t, "a", s.Members().Current())
	s.unheard["c"] = "a"
	s.pass(2 * proxy.ProbeInterval)
	require.Equal(t, "b", s.Members().Current())
}
