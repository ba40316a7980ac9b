package migrate

import (
	"context"
	"errors"
	"iter"
	"time"

	"diskv/internal/redis/resp"
)

// The steps of a move use no socket and no clock. They yield requests, and a driver fills in the answers:
//
//	for r := range steps(ctx, options, command, &result) {
//		carry(r)
//	}
//
// The driver of diskvctl is in network.go. A test answers from a model, and breaks out of the loop where the tool may die.

type requestKind uint8

const (
	connect     requestKind = iota // opens conn to address, with the TLS of login
	send                           // sends commands on conn, and gets all their replies
	hangUp                         // closes conn
	askMember                      // sends one command to address; an error reply is err
	listMembers                    // gets members, the leader first
	pause                          // waits for limit, and gets now
)

// request is one effect of a run.
type request struct {
	kind     requestKind
	ctx      context.Context // nil for send and hangUp, which nothing interrupts
	limit    time.Duration
	address  string
	conn     int
	login    Login
	commands [][]string

	replies []resp.Value
	members []string
	now     time.Duration // since any fixed moment
	err     error         // wraps errSilent if a server does not answer
}

// Command is a step of the operator, such as [Move.Switch].
type Command func(*Move, context.Context) error

// result is the end of a run.
type result struct {
	status Status
	err    error
}

// steps yields the requests of one run: it reads the state, runs a command, and describes the move.
func steps(ctx context.Context, o Options, command Command, end *result) iter.Seq[*request] {
	return func(yield func(*request) bool) {
		out := &outside{yield: yield, timeout: o.Timeout}
		m := &Move{Options: o, out: out, group: &group{out: out}}
		end.err = m.load(ctx)
		if end.err == nil {
			end.err = command(m, ctx)
		}
		if end.err == nil {
			end.status, end.err = m.status(ctx)
		}
	}
}

// outside passes requests to the driver.
type outside struct {
	yield   func(*request) bool // nil after the driver has stopped
	timeout time.Duration       // of a request
	conns   int                 // opened so far
}

var errStopped = errors.New("the run was stopped")

// do has a request carried out, and returns it with its answer.
func (o *outside) do(r request) *request {
	if o.yield != nil && o.yield(&r) {
		return &r
	}
	o.yield = nil
	return &request{err: errStopped}
}

func (o *outside) now() time.Duration {
	return o.do(request{kind: pause, ctx: context.Background()}).now
}

func (o *outside) sleep(ctx context.Context, d time.Duration) error {
	return o.do(request{kind: pause, ctx: ctx, limit: d}).err
}

// poll calls done until it reports true or an error, or the limit has passed.
func (o *outside) poll(ctx context.Context, limit time.Duration, done func() (bool, error)) (bool, error) {
	return o.pollWhileProgress(ctx, limit, func(func()) (bool, error) { return done() })
}

// pollWhileProgress is poll for work of any length. The limit begins anew when done calls progressed.
func (o *outside) pollWhileProgress(ctx context.Context, limit time.Duration, done func(progressed func()) (bool, error)) (bool, error) {
	begun := o.now()
	last := begun
	for {
		ok, err := done(func() { last = o.now() })
		now := o.now()
		if ok || err != nil || now-last > limit {
			return ok && err == nil, err
		}
		if err := o.sleep(ctx, min(time.Millisecond+(now-begun)/8, 100*time.Millisecond)); err != nil {
			return false, err
		}
	}
}

// peaks has the highest values of some fields of INFO. Only a new one is progress, because a copy may begin again for ever.
type peaks map[string]int64

// raise notes the fields, and calls progressed for a new peak.
func (p peaks) raise(i info, progressed func(), fields ...string) {
	for _, name := range fields {
		if n := i.number(name); n > p[name] {
			p[name] = n
			progressed()
		}
	}
}
