package sidecar

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestAPipelineKeepsAllItsRepliesInOneSession(t *testing.T) {
	virtual(t)
	for place, at := range map[string]int{"leader": 0, "forwarding member": 1} {
		t.Run(place, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := inproc.Start(t, 3)
				leader := g.Leader()
				admin := dial(t, g.Addrs[leader])
				r := rigFor(t, &inproc.Group{Addrs: []string{g.Addrs[(leader+at)%3]}}, Options{})
				a := r.connect()
				a.check("SET n 0; SET n 0", "+OK +OK")
				before := admin.number("INFO everything", "sessions")

				const steps = 50
				r.loseReplies(a, strings.Repeat("INCR n; GET n; MULTI; INCR n; EXEC;", steps)+"INCR n", func() {
					admin.check("GET n", "$3 101")
				})
				for step := range steps {
					odd, even := strconv.Itoa(2*step+1), strconv.Itoa(2*step+2)
					a.expect(5, ":"+odd+" $"+strconv.Itoa(len(odd))+" "+odd+" +OK +QUEUED *1 :"+even)
				}
				a.expect(1, ":101")
				a.check("GET n", "$3 101")
				require.Equal(t, before, admin.number("INFO everything", "sessions"))
			})
		})
	}
}
