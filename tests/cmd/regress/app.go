package main

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// app is what a program sees of one run. Only the goroutine of the program may call its methods, except for fail and abort.
type app struct {
	ctx   context.Context
	stage *stage
	meter *meter

	clients    []*client
	concurrent bool         // several clients are sending
	slack      atomic.Int64 // see outcome.slack

	mu       sync.Mutex
	failures []string
}

// play runs a function as a program, until it returns or fails.
func (a *app) play(run func(*app)) {
	var running sync.WaitGroup
	a.start(&running, func() { run(a) })
	running.Wait()
}

// start starts a goroutine that may end at a failure. A panic of a program is a failure too, so the run still cleans up.
func (a *app) start(running *sync.WaitGroup, work func()) {
	running.Add(1)
	go func() {
		defer running.Done()
		defer func() {
			if reason := recover(); reason != nil {
				a.fail("the program has panicked: %v\n%s", reason, debug.Stack())
			}
		}()
		work()
	}()
}

// connect opens a connection to the member or proxy of the setting.
func (a *app) connect() *client { return a.dial(a.stage.addr) }

func (a *app) dial(addr string) *client {
	dialer := net.Dialer{Timeout: replyTimeout}
	conn, err := dialer.DialContext(a.ctx, "tcp", addr)
	a.must(err)
	_ = conn.(*net.TCPConn).SetLinger(0) // or thousands of closed connections would keep their ports
	c := &client{app: a, conn: conn, in: resp.NewReplyReader(conn, resp.ReplyOptions{})}
	a.clients = append(a.clients, c)
	return c
}

// pool opens n connections, and checks each with PING.
func (a *app) pool(n int) []*client {
	clients := make([]*client, n)
	for i := range clients {
		clients[i] = a.connect()
		clients[i].do(cmd("PING").gets("PONG"))
	}
	return clients
}

// together runs a function for each client, all at the same time.
func (a *app) together(clients []*client, work func(i int, c *client)) {
	a.concurrent = true
	begin := make(chan struct{})
	var running sync.WaitGroup
	for i, c := range clients {
		a.start(&running, func() {
			<-begin
			work(i, c)
		})
	}
	close(begin)
	running.Wait()
	a.concurrent = false
	if len(a.failures) > 0 {
		runtime.Goexit()
	}
}

// burst lets each client send one pipeline. It encodes all of them first, so that they overlap even if they are long.
func (a *app) burst(clients []*client, pipelineOf func(i int) commands) {
	pipelines, encoded := make([]commands, len(clients)), make([][]byte, len(clients))
	for i := range clients {
		pipelines[i] = pipelineOf(i)
		encoded[i] = pipelines[i].encode()
	}
	a.together(clients, func(i int, c *client) {
		c.write(encoded[i])
		c.receive(pipelines[i])
	})
}

// configure changes a setting of the group, as its operator would.
func (a *app) configure(name, value string) {
	a.dial(a.stage.leader.Addr).do(cmd("CONFIG SET", name, value).gets("OK"))
}

// stopMembers closes the connections, and stops the members.
func (a *app) stopMembers() {
	a.close()
	a.must(a.stage.group.Stop(a.ctx))
}

// startMembers starts them again with further flags. Their counters begin anew, and so does the measurement.
func (a *app) startMembers(flags ...string) {
	a.must(a.stage.startAgain(a.ctx, flags...))
	a.measure()
}

// awaitBlocked waits until a member has n blocked clients.
func (a *app) awaitBlocked(n int) {
	a.must(process.Await(a.ctx, "blocked clients", func() error {
		for _, m := range a.stage.group.Members {
			if blocked, err := m.Number("blocked_clients"); err != nil || blocked >= uint64(n) {
				return err
			}
		}
		return fmt.Errorf("no member has %d", n)
	}))
	// INFO counts a client just before it has its place in the queue, and nothing shows that moment.
	process.Sleep(a.ctx, 200*time.Millisecond)
}

// measure begins the measurement anew. What the program has done so far was its preparation.
func (a *app) measure() {
	a.must(a.meter.restart(a.ctx))
	a.slack.Store(0)
}

var numbers = regexp.MustCompile(`[0-9]+`)

// fail notes a failure, unless an earlier one differs from it only by numbers.
func (a *app) fail(format string, args ...any) {
	const mostFailures = 8
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.failures) == mostFailures {
		return
	}
	text := fmt.Sprintf(format, args...)
	if slices.Contains(a.failures, text) { // the common case of a refused transaction, which needs no regexp
		return
	}
	shape := numbers.ReplaceAllString(text, "")
	if !slices.ContainsFunc(a.failures, func(earlier string) bool { return numbers.ReplaceAllString(earlier, "") == shape }) {
		a.failures = append(a.failures, text)
	}
}

// abort notes a failure, and ends the calling goroutine.
func (a *app) abort(format string, args ...any) {
	a.fail(format, args...)
	runtime.Goexit()
}

func (a *app) must(err error) {
	if err != nil {
		a.abort("%v", err)
	}
}

// digest returns the digest of all clients, whose order does not matter.
func (a *app) digest() (sum uint32) {
	for _, c := range a.clients {
		sum += c.digest
	}
	return sum
}

func (a *app) close() {
	for _, c := range a.clients {
		c.close()
	}
}
