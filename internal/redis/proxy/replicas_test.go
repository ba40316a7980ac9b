package proxy_test

import (
	"testing"
	"time"
)

func TestAWaitForReplicasKeepsItsDeadline(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("WAIT 5 4000", "WAITAOF 0 5 2000", "WAIT 5 0")
	c.greet()
	c.answer("WAIT 5 4000; WAITAOF 0 5 2000; WAIT 5 0")
	s.pass(3 * time.Second)
	c.cut()
	c.greet()
	c.answer("WAIT 5 800; WAITAOF 0 5 2000; WAIT 5 0", ":2")
	s.pass(3 * time.Second)
	c.cut()
	c.greet()
	c.answer("WAITAOF 0 5 1; WAIT 5 0", "*2\r\n:1\r\n:2")
	s.pass(time.Second)
	c.cut()
	c.greet()
	c.answer("WAIT 5 0")
}
