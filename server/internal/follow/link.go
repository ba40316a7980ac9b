package follow

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"diskv/internal/release"
	"diskv/internal/state/upstream"
	"diskv/replica"
	"diskv/server/node"
)

// window is the number of steps that may wait for the log. The source's buffers hold the rest.
const window = 8

// link brings the steps of one claim into the log. One goroutine uses it, except for the fields that say
// otherwise.
//
// Invariant: once a step has failed, or its outcome is unknown, ctx has ended. So the state after
// [link.settle] is the result of all steps.
type link struct {
	node  *node.Node
	steps upstream.Link
	ctx   context.Context
	end   context.CancelCauseFunc

	// impassable is a position before a unit that is too large for the log. Only a full copy leads past it.
	impassable upstream.Position

	pending chan struct{} // has an element for each step without an outcome

	// The event loop writes these.
	chosen atomic.Int64  // offset of the stream that the group has applied
	asked  chan struct{} // capacity 1: the source waits for that offset
}

// errOutdated ends a link that has lost its claim, or one of its steps.
var errOutdated = errors.New("the link is outdated")

// newLink returns the link after the newest one of the applied state.
func newLink(ctx context.Context, n *node.Node) (*link, error) {
	o := n.Options()
	l := &link{node: n, pending: make(chan struct{}, window), asked: make(chan struct{}, 1)}
	st, err := l.state()
	if err != nil {
		return nil, err
	}
	l.steps = upstream.Link{Number: st.Link + 1, MaxValue: uint32(o.ValueLimit(release.Floor)), Databases: uint8(n.Shared().Databases)}
	l.ctx, l.end = context.WithCancelCause(ctx)
	return l, nil
}

func (l *link) state() (st upstream.State, err error) {
	err = l.node.DoBetweenCommands(func(r *replica.Replica) { st = *node.StoreOf(r).Source() })
	return st, err
}

// progress is the place in the stream after a step.
type progress struct {
	offset int64 // 0: the step is no part of the stream
	asked  bool  // the source waits for the offset
}

// proposal is the token of a step.
type proposal struct {
	link *link
	progress
}

// Finish implements [node.Request]. Only here does the offset for the source advance, so an
// acknowledgement proves that a majority has the data on its disks.
func (p *proposal) Finish(reply replica.Reply) {
	l := p.link
	defer func() { <-l.pending }()
	if reply.Outcome != replica.Done || !bytes.HasPrefix(reply.Data, []byte("+")) {
		l.end(errOutdated)
		return
	}
	if p.offset != 0 {
		l.chosen.Store(p.offset)
	}
	if p.asked {
		l.ask()
	}
}

// ask has the next acknowledgement sent at once.
func (l *link) ask() {
	select {
	case l.asked <- struct{}{}:
	default:
	}
}

// log brings the next step into the log. It does not wait for the outcome.
func (l *link) log(step upstream.Step, after progress) { l.submit(l.steps.Next(step), after) }

// submit waits for room in the window, and passes a command to the replica. Later commands could
// overtake one that travels in pieces, so that one travels alone.
func (l *link) submit(command []byte, after progress) {
	if len(command) > replica.WindowPieces*l.node.Options().Replica.PieceBytes {
		l.drain()
		defer l.drain()
	}
	if !l.reserve() {
		return
	}
	if !l.node.Post(func(r *replica.Replica) { r.SubmitForGood(&proposal{l, after}, command) }) {
		l.end(node.ErrStopped)
	}
}

// reserve takes a place in the window. It returns false after the end of the link.
func (l *link) reserve() bool {
	select {
	case l.pending <- struct{}{}:
		return l.ctx.Err() == nil
	case <-l.ctx.Done():
		return false
	}
}

// drain waits for the outcomes of all steps, or for the end of the link.
func (l *link) drain() {
	for range window {
		if !l.reserve() {
			return
		}
	}
	for range window {
		<-l.pending
	}
}

// settle returns the state after all steps so far.
func (l *link) settle() (upstream.State, error) {
	l.drain()
	st, err := l.state()
	if err == nil && (l.ctx.Err() != nil || st.Link != l.steps.Number || !st.WantsLink()) {
		err = errOutdated
	}
	return st, err
}

// report logs the end of a connection. A source that stays away causes no further entries.
func (l *link) report(c *connection, failure error) error {
	l.steps.Discard()
	st, err := l.settle()
	if err != nil {
		return err
	}
	text := problemOf(c.address+": "+failure.Error(), c.state.Login)
	switch {
	case isFinal(failure):
		l.log(upstream.Step{Kind: upstream.Stop, Text: text}, progress{})
	case st.Phase != upstream.Connecting || st.Problem == "" || c.address == st.Address && st.Problem != text:
		l.log(upstream.Step{Kind: upstream.Down, Text: text}, progress{})
		l.node.Logger().Warn("no link to the source; trying again", "cause", text)
	}
	return nil
}

// problemOf returns the text of a failure as one line without the password.
func problemOf(text string, login upstream.Login) string {
	if login.Password != "" {
		text = strings.ReplaceAll(text, "'"+login.Password+"'", "(redacted)") // a server repeats the arguments of an unknown command
	}
	return upstream.Line(text)
}
