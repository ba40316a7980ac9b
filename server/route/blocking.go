package route

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/server/transport"
)

// Blocking is a blocking command on its way to the leader at which it waits. It has a
// connection to itself:
//
//	-> DISKV.BLOCK timeout ticket    <- +OK
//	-> the command                   <- a push of ticket and IDs, only if it has to wait
//	-> end of input, only to cancel  <- the reply
type Blocking struct {
	*kv.Prepared
	Deadline time.Time // zero: none
	Ticket   int64     // see [kv.Waiter]
	// Blocked must set the ticket and pin the IDs; see [kv.WaitingClient].
	Blocked func(ticket int64, ids []byte)
	// AnyLength lifts the limits of the reply. Only [Blocking.Encode] then has all of it.
	AnyLength bool

	long []byte // the last reply in RESP3, if it was too large to parse; nil: it was not
}

// Encode returns the RESP3 of the reply that [Router.ForwardBlocking] has returned.
func (b *Blocking) Encode(reply resp.Value) []byte {
	if b.long != nil && reply.Kind == resp.Kind(b.long[0]) && reply.Elems == nil {
		return b.long
	}
	return resp.AppendValue(nil, reply)
}

// maxForwardedWait ends a wait long before its session expires. The ticket keeps its place.
const maxForwardedWait = 10 * time.Minute

// ForwardBlocking has a command wait at another member until its reply, or until the end of
// ctx. A null may come before the deadline. ok is false if the command has no answer and has
// taken nothing, so that the caller may route it again.
func (rt *Router) ForwardBlocking(ctx context.Context, b *Blocking) (reply resp.Value, ok bool) {
	cmds := []forwardedCommand{{Prepared: b.Prepared}}
	if cmds[0].lacksSession() {
		cmds[0].session = rt.sessions.borrow() // without room, which waiters would exhaust
		defer rt.sessions.keep(cmds[0].session)
	}
	d := delivery{router: rt}
	for d.progress(); ctx.Err() == nil; {
		view := rt.View()
		if view.Locate(b.Prepared).Here {
			break
		}
		addr, _, refusal := d.destination(cmds)
		if refusal != "" {
			return errorValue(refusal), true
		}
		if addr != "" {
			answer, final, blocked := d.attemptBlocking(ctx, addr, b, cmds)
			switch {
			case final:
				return answer, true
			case cmds[0].unsure && cmds[0].session == nil: // the owner of the session revokes it
				return unknownResult(d.last), true
			case cmds[0].unsure:
				return d.revoke(&cmds[0])
			case blocked:
				return resp.Value{}, false
			}
		}
		if d.hint != "" && d.hops < maxHops {
			d.hops++
		} else if !d.wait(view) {
			return d.giveUp(cmds)[0], true
		}
	}
	return resp.Value{}, false
}

// attemptBlocking sends the only command of cmds to a member, and waits for its reply.
func (d *delivery) attemptBlocking(ctx context.Context, addr string, b *Blocking, cmds []forwardedCommand) (answer resp.Value, final, blocked bool) {
	rt, cmd := d.router, &cmds[0]
	setup, cancel := d.attemptContext(addr)
	var l *link
	_, err := d.number(setup, addr, cmds)
	if err == nil {
		l, err = rt.forwardLinks.liveLink(setup, addr)
	}
	cancel()
	if err != nil {
		d.last = err.Error()
		return resp.Value{}, false, false
	}
	timeout := maxForwardedWait
	if !b.Deadline.IsZero() {
		timeout = min(max(time.Until(b.Deadline), 0), timeout)
	}
	head := resp.AppendCommand(nil, []byte("DISKV.BLOCK"), strconv.AppendInt(nil, timeout.Milliseconds()+1, 10), strconv.AppendInt(nil, b.Ticket, 10))
	_ = l.conn.SetDeadline(time.Time{})
	patient, end := rt.patience(addr, time.Now().Add(timeout+2*rt.opts.Replica.RequestTimeout), func(context.Context) {})
	defer end()
	inTime := context.AfterFunc(patient, func() { _ = l.conn.SetDeadline(time.Now()) })
	stop := rt.cancelWhenMoved(ctx, *b.Prepared, l)
	answer, blocked, err = l.block(slices.Concat(head, cmd.encoded), b)
	if cancelled := stop(); !inTime() || cancelled || err != nil || answer.Err() != nil {
		rt.forwardLinks.drop(l)
	} else {
		_ = l.conn.SetDeadline(time.Time{})
		rt.forwardLinks.put(addr, l)
	}
	if limit, ok := errors.AsType[*resp.LimitError](err); ok {
		return errorValue(fmt.Sprintf(verdict.ReplyNotPassedOnFormat, addr, limit)), true, blocked
	}
	if err != nil {
		d.last, cmd.unsure = fmt.Sprintf("%s: %v", addr, err), cmd.Write
		return resp.Value{}, false, blocked
	}
	cmd.unsure = cmd.Write && verdict.Of(answer) == verdict.Unknown
	answer, final = d.judge(cmd, answer, false)
	return answer, final, blocked
}

// block sends DISKV.BLOCK with its command, and reads their replies.
func (l *link) block(commands []byte, b *Blocking) (reply resp.Value, blocked bool, err error) {
	_, err = l.conn.Write(commands)
	if err == nil {
		reply, err = l.in.ReadReply()
	}
	if err == nil {
		err = reply.Err()
	}
	if err == nil {
		reply, err = l.readAnswer(b)
	}
	if err == nil && reply.Kind == resp.KindPush && len(reply.Elems) == 2 && reply.Elems[0].Kind == resp.KindInt {
		blocked = true
		b.Blocked(reply.Elems[0].Int, reply.Elems[1].Str)
		reply, err = l.readAnswer(b)
	}
	if err == nil && (reply.Kind == resp.KindPush || l.in.Buffered() > 0) {
		err = errOutOfStep
	}
	return reply, blocked, err
}

// readAnswer reads the next reply to a blocking command. A large one stays encoded, because it may have any number of
// elements. The result then has only its kind.
func (l *link) readAnswer(b *Blocking) (resp.Value, error) {
	b.long = nil
	kind, err := l.in.NextKind()
	if err != nil {
		return resp.Value{}, err
	}
	if !b.AnyLength || kind != resp.KindArray && kind != resp.KindMap {
		return l.in.ReadReply()
	}
	v, long, err := l.readOrBegin(longWrite)
	if long == nil {
		return v, err
	}
	whole, err := long.parts.Append(long.part, math.MaxInt)
	if err == nil {
		b.long = whole
	}
	return resp.Value{Kind: kind}, err
}

// cancelWhenMoved cancels the wait on a link when ctx ends, or when the command gets another
// destination. A member that does not answer then loses the link.
func (rt *Router) cancelWhenMoved(ctx context.Context, p kv.Prepared, l *link) (stop func() (cancelled bool)) {
	stopped, result, view := make(chan struct{}), make(chan bool, 1), rt.View()
	first := view.Locate(&p).Addr
	go func() {
		for d := view.Locate(&p); ctx.Err() == nil && !d.Here && (d.Addr == "" || d.Addr == first || d.Addr == l.addr); d = view.Locate(&p) {
			select {
			case <-stopped:
				result <- false
				return
			case <-ctx.Done():
			case <-view.changed:
				view = rt.View()
			}
		}
		if conn, ok := transport.Socket(l.conn).(interface{ CloseWrite() error }); ok { // the leader watches only the socket
			_ = conn.CloseWrite()
		}
		_ = l.conn.SetDeadline(time.Now().Add(rt.opts.Replica.RequestTimeout))
		result <- true
	}()
	return func() bool {
		close(stopped)
		return <-result
	}
}

// revoke resolves a pop with an unknown outcome. It sends EXISTS with the pop's session and
// number. The group then repeats the pop's reply, or never executes the pop.
func (d *delivery) revoke(pop *forwardedCommand) (reply resp.Value, executed bool) {
	p, _ := kv.Prepare([][]byte{[]byte("EXISTS"), pop.Key})
	p.Write = true
	p.Command.Session = pop.session.id
	p.Command.Seq = pop.session.seq
	p.Command.User, p.Command.Owner = kv.Member, kv.OwnedByMembers
	d.progress()
	reply = d.next([]forwardedCommand{{Prepared: &p, unsure: true}})[0]
	if code := verdict.CodeOf(reply.Err()); code == verdict.SessionExpired || code == verdict.StaleSeq {
		reply = unknownResult(string(reply.Str))
	}
	return reply, reply.Kind != resp.KindInt
}
