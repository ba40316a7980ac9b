package proxy_test

import (
	"testing"
	"time"
)

func TestTheProxyInvitesNoRetryOfAnAnsweredWrite(t *testing.T) {
	for code, isPipeline := range map[string]bool{"ERR": true, "CLUSTERDOWN": false} {
		s := newScript(t)
		c := talk{s.Open(), s}
		c.say("INCR a")
		c.greet()
		c.seed("1")
		if isPipeline {
			c.say("GET b")
		}
		c.answer(".* INCR a", ":1")
		c.hears(":1")
		if !isPipeline {
			c.say("GET b")
		}
		s.setAll("no")
		c.cut()
		s.pass(s.Patience + time.Second)
		c.hears("-" + code + " the command was not executed: the proxy has found no working member.*")
	}
}
