package pipeline

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/replica"
	"diskv/server/node"
	"diskv/tests/support/bubble"
)

// trialLoop is the event loop of a leader that declines the trials of the script "writer".
type trialLoop struct {
	worldNode
	duringReads func()
	logged      []string // the first argument of each write
}

func newTrialLoop(t *testing.T) *trialLoop {
	t.Helper()
	l := &trialLoop{worldNode: worldNode{newWorld(t)}, duringReads: func() {}}
	l.view.Leading = true
	l.member.Node = l
	return l
}

func (*trialLoop) Done() <-chan struct{} { return nil }

// DoBetweenCommands runs nothing, so the screen of a low disk refuses no write.
func (*trialLoop) DoBetweenCommands(func(*replica.Replica)) error { return nil }

func (l *trialLoop) Run(...node.Input) bool {
	b, outcome := &l.executor.batch, replica.Done
	for i := range b.reqs {
		req := &b.reqs[i]
		req.outcome, req.reply = outcome, []byte("+OK\r\n")
		switch name := string(req.Command.Args[1]); {
		case b.kind == writes && l.member.pause.Load() != nil:
			l.logged = append(l.logged, name+" in a pause")
		case b.kind == writes:
			l.logged = append(l.logged, name)
		case name == "writer" && outcome == replica.Done:
			req.outcome = replica.Declined
			outcome = replica.Deferred
		}
	}
	if b.kind == reads {
		l.duringReads()
	}
	b.done <- struct{}{}
	return true
}

func TestReadingScriptsKeepTheirTrialsBehindADeclinedOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newTrialLoop(t)
		for range 2 {
			l.send("EVALSHA writer 0", "SCAN 0", "EVALSHA reader 0", "GET k") // SCAN ends a batch of writes
		}
		require.Equal(t, strings.Repeat("+OK ", 7)+"+OK", l.received())
		require.Equal(t, []string{"writer", "writer"}, l.logged)
	})
}

func TestAScriptBehindAWriteIsTriedOnlyOnALowDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for lowDisk, logged := range map[bool][]string{false: {"k", "reader"}, true: {"k"}} {
			l := newTrialLoop(t)
			l.lowDisk = lowDisk
			l.send("DEL k", "PING", "EVALSHA reader 0")
			require.Equal(t, "+OK +PONG +OK", l.received())
			require.Equal(t, logged, l.logged)
		}
	})
}

func TestAPauseThatBeginsDuringATrialHoldsTheNextWrite(t *testing.T) {
	for write, lines := range map[string][]string{"writer": {"EVALSHA writer 0"}, "k": {"EVALSHA reader 0", "SET k v"}} {
		t.Run(fmt.Sprint(lines), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				l := newTrialLoop(t)
				l.replies.Enable(false) // nobody reads the replies that precede a wait
				l.duringReads = func() { l.member.Pause(time.Hour, false, false) }
				go func() {
					for l.member.Blocked() == 0 && t.Context().Err() == nil {
						time.Sleep(time.Millisecond)
					}
					l.member.Unpause()
				}()
				l.send(lines...)
				l.Finish()
				require.Equal(t, []string{write}, l.logged)
				require.False(t, l.executor.resuming.Load())
			})
		})
	}
}
