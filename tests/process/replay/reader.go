package replay

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"diskv/internal/resp"
)

const (
	// readEvery is the mean interval between two reads of a reader.
	readEvery = 25 * time.Millisecond
	// maxAsked is the maximum number of reads without a reply. A paused member answers them
	// when it resumes.
	maxAsked = 60
	// readTimeout is longer than the longest pause of a member.
	readTimeout = 12 * time.Second
)

// reader repeatedly reads keys from one member, and continues without waiting for replies.
// A deposed leader that does not know its state yet therefore gets reads of changed keys.
func (r *run) reader(ctx context.Context, id int, addr string) {
	chance := rand.New(rand.NewPCG(r.o.Seed, uint64(id)))
	for pause(ctx, chance) {
		conn, err := net.DialTimeout("tcp", addr, dialTimeout)
		if err != nil {
			continue
		}
		r.readOn(ctx, conn, id, chance)
	}
}

// asked is a read without a reply.
type asked struct {
	page *page
	op   Op
}

// readOn reads over one connection until it breaks or ctx ends. It records an outcome for
// every read.
func (r *run) readOn(ctx context.Context, conn net.Conn, id int, chance *rand.Rand) {
	waiting := make(chan asked, maxAsked)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		in := resp.NewReplyReader(conn, resp.ReplyOptions{})
		broken := false
		for a := range waiting {
			var v resp.Value
			err := errBroken
			if !broken {
				_ = conn.SetReadDeadline(time.Now().Add(readTimeout)) // an error also shows in the read
				v, err = in.ReadReply()
			}
			var refused resp.ErrorReply
			switch {
			case err != nil:
				a.op.Outcome, a.op.Why, broken = Refused, short(err), true
				_ = conn.Close()
			case errors.As(v.Err(), &refused):
				err = a.op.refuse(refused)
			default:
				err = a.op.answer(v)
			}
			r.note(a.page, a.op)
			if err != nil && !broken {
				r.violate(Violation{Kind: "answer", Text: err.Error()})
			}
		}
	}()
	defer func() {
		close(waiting)
		if ctx.Err() != nil {
			_ = conn.Close() // do not wait for the remaining replies
		}
		<-ended
		_ = conn.Close()
	}()
	var out []byte
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(chance.Int64N(2 * int64(readEvery)))):
		}
		if len(waiting) == maxAsked {
			continue
		}
		p := r.book.look(chance)
		if p == nil {
			continue
		}
		a := asked{p, r.newOp(p, Get, id)}
		out = resp.AppendCommand(out[:0], []byte("GET"), []byte(p.key))
		_, err := conn.Write(out)
		waiting <- a
		if err != nil {
			return
		}
	}
}

var errBroken = errors.New("the connection is broken")
