package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/origin"
	"diskv/paxos"
)

// numberingMachine is a testMachine that executes the commands of origins.
type numberingMachine struct {
	*testMachine
	origins origin.Table
}

func (m *numberingMachine) Origins() *origin.Table { return &m.origins }

func (m *numberingMachine) Apply(dst, command []byte) []byte {
	if h, body, ok := origin.Cut(command); ok {
		return m.origins.Apply(dst, m.slot, h, body, m.testMachine.Apply)
	}
	return m.testMachine.Apply(dst, command)
}

// A refund returns a job to its queue. It has no client who could repeat it after a timeout.
func TestCommandForGoodNeverTimesOut(t *testing.T) {
	const timeout = time.Second
	for name, tt := range map[string]struct {
		registered bool
		usual      Outcome
	}{
		"unsent":   {false, NoLeader},
		"numbered": {true, Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			g := formed(t, 3, Options{RequestTimeout: timeout})
			machines := map[*member]*testMachine{}
			for _, m := range g.members {
				machines[m] = m.machine()
				m.r.machine = resolve(&numberingMachine{testMachine: m.machine()})
			}
			g.run(time.Second)
			m := g.followers()[0]
			if tt.registered {
				m.r.Submit("first", []byte("set first 1"))
				m.carryOut()
				g.run(timeout)
				require.Equal(t, Done, m.outcome("first"))
			}

			g.filter = func(paxos.Envelope) bool { return false }
			m.r.SubmitForGood("refund", []byte("set job 1"))
			m.r.Submit("usual", []byte("set usual 1"))
			m.carryOut()
			g.run(30 * timeout)
			require.Equal(t, tt.usual, m.outcome("usual"))
			require.Zero(t, m.outcome("refund"))

			before := machines[m].commands
			g.filter = nil
			g.run(10 * timeout)
			require.Equal(t, Done, m.outcome("refund"))
			for _, machine := range machines {
				require.Equal(t, "1", machine.items["job"].value)
				require.Equal(t, before+1, machine.commands, "only the refund runs, and only once")
			}
		})
	}
}
