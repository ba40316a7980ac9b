package kv

import (
	"time"

	"diskv/internal/state/paging"
	"diskv/kv/internal/search"
)

var (
	_ search.Pager = storeEnv{}
	_ search.Pager = (*viewEnv)(nil)
)

func (e storeEnv) MayMoveToView() bool {
	return e.exec.Way().Allowance.Limits() && e.admitted.Transaction == nil
}
func (storeEnv) Cursors() paging.Table { return nil }

func (*viewEnv) MayMoveToView() bool     { return false }
func (e *viewEnv) Cursors() paging.Table { return e.cursors }

// UseCursors lets the read open a cursor, or continue one. It must precede [LongRead.Parts]. A read that has opened
// a cursor goes on after Parts, and needs its view until that cursor is closed.
func (r *LongRead) UseCursors(t paging.Table) {
	if r.of.Transaction == nil {
		r.env.cursors = viewTable{t, r}
	}
}

// viewTable ties a new cursor to its read.
type viewTable struct {
	paging.Table
	read *LongRead
}

func (t viewTable) Open(c paging.Cursor, owner string, maxIdle time.Duration) int64 {
	return t.Table.Open(viewCursor{c, t.read}, owner, maxIdle)
}

// viewCursor passes the pauses of a read to the caller who waits for its present page.
type viewCursor struct {
	pages paging.Cursor
	read  *LongRead
}

func (c viewCursor) Next(count int, pause func() bool) (reply []byte, more bool) {
	r := c.read
	r.yield = func([]byte) bool { return pause() }
	defer r.forgetClient()
	reply, more = c.pages.Next(count, pause)
	if r.stopped {
		return nil, false
	}
	return reply, more
}

func (c viewCursor) Close() {
	c.read.stopped = true
	c.pages.Close()
}

// forgetClient drops all that only the last reply has needed, because a cursor may keep the read for minutes.
func (r *LongRead) forgetClient() {
	r.yield = nil
	r.converted = nil
	r.call.Out = nil
	r.call.Sink = nil
	r.env.cursors = nil
}
