package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"diskv/client"
	"diskv/tests/support/process"
)

// actor is one client of a load.
type actor struct {
	*Load
	running  context.Context // ends at Stop
	id       int
	random   *rand.Rand
	slowness time.Duration // factor of the pauses
}

func pick[T any](random *rand.Rand, choices []T) T { return choices[random.IntN(len(choices))] }

// pause waits before the next operation. It returns false after Stop.
func (a *actor) pause() bool {
	return process.Sleep(a.running, time.Duration(a.random.Int64N(int64(a.slowness*a.o.Pause)+1)))
}

// record reports a finished operation, and the error for an impossible reply.
func (l *Load) record(o *Op, impossible error) {
	o.Return = l.Now()
	if o.Wrote() {
		l.writes.Add(1)
	}
	l.o.Record(*o)
	if impossible != nil {
		l.o.Violate(&Violation{Kind: "reply", Text: impossible.Error()})
	}
}

// goClient uses the Go client, which executes every write exactly once.
func (a *actor) goClient() {
	for a.pause() {
		c := a.begin(false)
		_ = a.execute(&c.Op) // the operation has the outcome
		a.end(c)
	}
}

// execute executes and records an operation of the Go client. It returns the client's error.
func (l *Load) execute(o *Op) error {
	ctx, cancel := context.WithTimeout(l.ctx, l.o.Timeout)
	defer cancel()
	command := client.Query(o.command()...)
	command.Write = o.Verb != Get
	command.Key = slices.IndexFunc(o.command(), func(arg string) bool { return strings.HasPrefix(arg, o.Key) })
	v, err := l.o.Client.Do(ctx, command)
	var impossible error
	switch {
	case err == nil:
		impossible = o.setResult(v, nil)
	case errors.Is(err, client.ErrUnknownOutcome), errors.Is(err, client.ErrReplyNotKept):
		o.setFailure(Unknown, err)
	default:
		o.setFailure(Refused, err)
	}
	l.record(o, impossible)
	return err
}

// send begins an operation on a plain connection. After a failure, receive fails too.
func (a *actor) send(conn *process.Conn, readOnly bool) *call {
	c := a.begin(readOnly)
	if c != nil && conn.Send(c.command()...) != nil {
		conn.Close()
	}
	return c
}

// receive ends an operation on a plain connection. It returns false if the connection is broken.
func (l *Load) receive(conn *process.Conn, c *call) bool {
	v, err := conn.Receive()
	l.record(&c.Op, c.setResult(v, err))
	l.end(c)
	return err == nil
}

// plainClient asks any member, even an isolated one, and repeats no command. A restless
// client changes the member often, so it finds a new leader before other clients.
func (a *actor) plainClient(restless bool) {
	timeout, most := 2*time.Second, 80
	if restless {
		timeout, most = 400*time.Millisecond, 3
	}
	for addr := ""; a.pause(); {
		if addr == "" {
			addr = a.o.Members[a.random.IntN(len(a.o.Members))]
		}
		addr = a.visit(addr, 1+a.random.IntN(most), timeout)
	}
}

// visit sends some operations to one member. It usually stops at a redirection, and returns
// its address.
func (a *actor) visit(addr string, operations int, timeout time.Duration) (next string) {
	conn, err := process.Dial(addr)
	if err != nil {
		return ""
	}
	defer conn.Close()
	conn.Timeout = timeout
	for range operations {
		c := a.send(conn, false)
		if !a.receive(conn, c) || !a.pause() {
			break
		}
		if words := strings.Fields(c.Why); len(words) == 3 && words[0] == "MOVED" && a.random.IntN(4) > 0 {
			return words[2]
		}
	}
	return ""
}

// reader reads from one member without waiting for replies. A paused or deposed leader
// therefore gets reads of changed keys.
func (a *actor) reader(addr string) {
	for a.pause() {
		if conn, err := process.Dial(addr); err == nil {
			a.pipelineReads(conn)
		}
	}
}

// maxPendingReads lets a reader continue for longer than an election takes.
const maxPendingReads = 150

// pipelineReads reads over one connection until it breaks or the load stops.
func (a *actor) pipelineReads(conn *process.Conn) {
	connected, hangUp := context.WithCancel(a.running)
	context.AfterFunc(connected, conn.Close)
	pending := make(chan *call, maxPendingReads)
	defer close(pending)
	a.clients.Go(func() {
		defer hangUp()
		for c := range pending {
			if connected.Err() != nil {
				a.end(c) // a late reply could belong to an earlier read
			} else if !a.receive(conn, c) {
				hangUp()
			}
		}
	})
	for a.pause() && connected.Err() == nil {
		if c := a.send(conn, true); c != nil {
			pending <- c
		}
	}
}
