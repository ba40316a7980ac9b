package replay

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"diskv/client"
	"diskv/internal/resp"
	"diskv/tests/process"
)

// Clients pause between operations, because the processes and the checks share the machine.
const (
	longestPause = 36 * time.Millisecond
	// opTimeout is the time limit of an operation of the Go client, which waits during
	// elections. A plain client has a shorter one, so that it also asks isolated members.
	opTimeout    = 12 * time.Second
	plainTimeout = 2 * time.Second
	// restlessTimeout is the time limit of a client that changes members often.
	restlessTimeout = 400 * time.Millisecond
)

// pause waits before the next operation of a client. It returns false when ctx ends.
func pause(ctx context.Context, chance *rand.Rand) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Duration(chance.Int64N(int64(longestPause)))):
		return true
	}
}

// newOp returns a new operation of a client.
func (r *run) newOp(p *page, verb Verb, id int) Op {
	o := Op{Key: p.key, Client: id, Verb: verb, Call: r.now()}
	if verb == Put || verb == Append {
		o.Arg = fmt.Sprintf("%d.%d%s", id, r.marks.Add(1), markEnd)
	}
	return o
}

// command returns the Redis command of an operation.
func (o *Op) command() []string {
	switch o.Verb {
	case Put:
		return []string{"SET", o.Key, o.Arg}
	case Append:
		return []string{"APPEND", o.Key, o.Arg}
	case Delete:
		return []string{"DEL", o.Key}
	case Incr:
		return []string{"INCR", o.Key}
	case Get:
	}
	return []string{"GET", o.Key}
}

// answer records a reply.
func (o *Op) answer(v resp.Value) error {
	o.Outcome = OK
	switch o.Verb {
	case Get:
		if o.Null = v.IsNull(); !o.Null {
			o.Text = string(v.Str)
		}
		if !o.Null && v.Kind != resp.KindBulk {
			return fmt.Errorf("%s: reply of kind %q", strings.Join(o.command(), " "), byte(v.Kind))
		}
	case Put:
		if v.Kind != resp.KindSimple || string(v.Str) != "OK" {
			return fmt.Errorf("%s: reply %q", strings.Join(o.command(), " "), v.Str)
		}
	case Append, Delete, Incr:
		if v.Kind != resp.KindInt {
			return fmt.Errorf("%s: reply of kind %q", strings.Join(o.command(), " "), byte(v.Kind))
		}
		o.Number = v.Int
	}
	return nil
}

// note records the end of an operation.
func (r *run) note(p *page, o Op) {
	o.Return = r.now()
	r.history.add(o)
	r.tally.add(o)
	if o.Outcome == OK && o.Verb != Get {
		r.answers.note()
	}
	if p != nil {
		r.book.end(p, o)
	}
}

// goClient runs a Go client, which executes every write exactly once.
func (r *run) goClient(ctx context.Context, id int) {
	chance := rand.New(rand.NewPCG(r.o.Seed, uint64(id)))
	for pause(ctx, chance) {
		p, verb := r.book.begin(chance)
		o := r.newOp(p, verb, id)
		err := r.do(r.ctx, &o) // r.ctx lets the last operation finish after ctx has ended
		r.note(p, o)
		if err != nil {
			r.violate(Violation{Kind: "answer", Text: err.Error()})
		}
	}
}

// do executes an operation with the Go client. It returns an error only for an impossible
// reply.
func (r *run) do(ctx context.Context, o *Op) error {
	within, cancel := context.WithTimeout(ctx, opTimeout)
	defer cancel()
	command := client.Query(o.command()...)
	if o.Verb != Get {
		command = client.Update(o.command()...)
	}
	v, err := r.client.Do(within, command)
	switch {
	case err == nil:
		return o.answer(v)
	case o.Verb == Get:
		o.Outcome = Refused
	case errors.Is(err, client.ErrUnknownOutcome), errors.Is(err, client.ErrReplyNotKept):
		o.Outcome = Unknown
	default:
		o.Outcome = Refused
	}
	o.Why = short(err)
	return nil
}

// short returns the start of an error message.
func short(err error) string {
	s := err.Error()
	return s[:min(len(s), 160)]
}

// refusals are the error codes that guarantee that a command was not executed.
var refusals = map[string]bool{"MOVED": true, "CLUSTERDOWN": true, "TRYAGAIN": true, "LOADING": true, "MISCONF": true}

// plainClient runs a plain RESP client that knows nothing about clusters. It asks any
// member, even an isolated one, and repeats no command. A restless client changes the
// member often and has a short time limit. It therefore finds a new leader before other
// clients.
func (r *run) plainClient(ctx context.Context, id int, restless bool) {
	chance := rand.New(rand.NewPCG(r.o.Seed, uint64(id)))
	var conn *process.Conn
	drop := func() {
		if conn != nil {
			conn.Close()
			conn = nil
		}
	}
	defer drop()
	all := r.addresses()
	addr, left := "", 0
	for pause(ctx, chance) {
		if left--; left < 0 || addr == "" {
			drop()
			addr, left = all[chance.IntN(len(all))], 20+chance.IntN(60)
			if restless {
				left = chance.IntN(3)
			}
		}
		if conn == nil {
			c, err := process.Dial(addr)
			if err != nil {
				addr = ""
				continue
			}
			c.Timeout = plainTimeout
			if restless {
				c.Timeout = restlessTimeout
			}
			conn = c
		}
		p, verb := r.book.begin(chance)
		o := r.newOp(p, verb, id)
		v, err := conn.Do(o.command()...)
		var refused resp.ErrorReply
		switch {
		case err == nil:
			err = o.answer(v)
		case errors.As(err, &refused):
			err = o.refuse(refused)
			if words := strings.Fields(string(refused)); len(words) == 3 && words[0] == "MOVED" && chance.IntN(4) > 0 {
				addr = words[2]
				drop()
			} else if refused.Code() != "MOVED" {
				time.Sleep(10 * time.Millisecond)
			}
		default:
			o.Outcome, o.Why = Unknown, short(err)
			if o.Verb == Get {
				o.Outcome = Refused
			}
			drop()
			addr, err = "", nil
		}
		r.note(p, o)
		if err != nil {
			r.violate(Violation{Kind: "answer", Text: err.Error()})
		}
	}
}

// refuse records an error reply. It returns an error for an unexpected one.
func (o *Op) refuse(reply resp.ErrorReply) error {
	o.Outcome, o.Why = Refused, string(reply)
	switch {
	case refusals[reply.Code()]:
	case reply.Code() == "UNKNOWNRESULT":
		if o.Verb != Get {
			o.Outcome = Unknown
		}
	default:
		o.Outcome = Unknown
		return fmt.Errorf("%s: %s", strings.Join(o.command(), " "), strconv.Quote(string(reply)))
	}
	return nil
}

// answers signals the replies to writes.
type answers struct {
	mu      sync.Mutex
	waiting chan struct{}
}

// next returns a channel that closes at the next reply.
func (a *answers) next() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waiting == nil {
		a.waiting = make(chan struct{})
	}
	return a.waiting
}

func (a *answers) note() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waiting != nil {
		close(a.waiting)
		a.waiting = nil
	}
}
