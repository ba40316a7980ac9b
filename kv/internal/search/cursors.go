package search

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"time"

	"diskv/internal/coroutine"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/paging"
	"diskv/kv/internal/command"
	"diskv/kv/internal/search/aggregate"
	"diskv/kv/internal/search/schema"
)

// A cursor is no part of the state. It is an aggregation on a view, which its member suspends after each page. So the pages have
// each row once, whatever changes meanwhile. A script or a transaction cannot depend on one member: it gets all rows at once.

// Pager is the [command.Env] of a command with a cursor.
type Pager interface {
	// MayMoveToView reports whether a single command starts again on a view if it overdraws its budget.
	MayMoveToView() bool
	// Cursors returns nil unless a single command runs on a view of a member.
	Cursors() paging.Table
}

const (
	defaultCount = 1000    // rows of a page, as in Redis
	maxIdle      = 300_000 // ms; the default and the most, as in Redis
	maxPage      = 4 << 20 // bytes after which a page ends, whatever its COUNT
)

// cursorOptions follow WITHCURSOR. Each 0 means the default.
type cursorOptions struct{ count, maxIdle int }

func readCursor(c *command.Call, w *schema.Words) *cursorOptions {
	o := new(cursorOptions)
	if !c.Has(release.SearchCursors) {
		readThirdCursor(w)
		return o
	}
	for {
		switch {
		case w.Take("COUNT"):
			o.count = w.Count()
		case w.Take("MAXIDLE"):
			o.maxIdle = min(w.Count(), maxIdle)
		default:
			return o
		}
	}
}

// reachCursors returns the member's table, or nil. It ends a call that can reach the table by starting again on a view.
func reachCursors(c *command.Call) paging.Table {
	if !c.Has(release.SearchCursors) {
		return nil
	}
	env := c.Env.(Pager)
	if env.MayMoveToView() {
		c.Budget.Abandon("")
	}
	return env.Cursors()
}

// ownerOf names the user of a call with its database and its patterns of keys. A cursor filters by the rules of its first
// page, so it must end when they change.
func ownerOf(c *command.Call) string {
	if c.User == nil {
		return ""
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %+q %d %+q", c.DB.Number, c.User.Name, c.User.Born, c.User.KeyRules()))
	return string(sum[:])
}

// useCursor implements FT.CURSOR READ index id [COUNT count], FT.CURSOR DEL index id and FT.CURSOR GC index id.
func useCursor(c *command.Call) {
	if !c.Has(release.SearchCursors) {
		useThirdCursor(c)
		return
	}
	if command.Is(c.Args[1], "GC") {
		collectCursors(c)
		return
	}
	req, err := readCursorRequest(c.Args)
	if !begin(c) || failed(c, err) {
		return
	}
	if !req.Delete && c.Env.(Reader).Indexes().find(c.DB.Number, string(c.Args[2])) < 0 {
		failNoIndex(c, c.Args[2])
		return
	}
	table := reachCursors(c)
	if table == nil {
		c.Fail(req.Missing() + ": send FT.CURSOR outside of scripts and transactions")
		return
	}
	req.Owner = ownerOf(c)
	reply := table.Answer(req)
	if c.Room(len(reply)) {
		c.Out = append(c.Out, reply...)
	}
}

// collectCursors answers with the number of cursors that have outlived their MAXIDLE. There are none, because each has a timer.
func collectCursors(c *command.Call) {
	if begin(c) {
		c.Number(0)
	}
}

func readCursorRequest(args [][]byte) (req paging.Request, _ error) {
	w := schema.NewWords(args[1:])
	req.Delete = w.Take("DEL")
	if !req.Delete && !w.Take("READ") {
		w.Failf("FT.CURSOR takes READ, DEL or GC")
	}
	w.Bytes() // the index
	req.ID = int64(w.Int(0, math.MaxInt))
	if !req.Delete && w.Take("COUNT") {
		req.Count = w.Count()
	}
	if w.More() {
		w.Option()
		w.Unknown()
	}
	return req, w.Err()
}

// cursorShape returns the shape of the reply to FT.CURSOR.
func cursorShape(args [][]byte) resp.Shape {
	if len(args) > 1 && command.Is(args[1], "READ") {
		return resp.Results
	}
	return 0
}

// pages is the [paging.Cursor] of an aggregation. It reads one row ahead, so that the last page can say that it is the last.
type pages struct {
	of    *aggregator
	id    int64
	pull  func() (aggregate.Row, bool)
	stop  func()
	ahead aggregate.Row
	more  bool // ahead is a row
}

// replyFirstPage appends the first page, and leaves the others to the table.
func (a *aggregator) replyFirstPage(table paging.Table) {
	p := &pages{of: a}
	p.pull, p.stop = coroutine.Pull(a.results)
	var first page
	ok := a.run(func() {
		p.ahead, p.more = p.pull()
		first = p.fill(0)
	})
	if ok && p.more {
		p.id = table.Open(p, ownerOf(a.call), time.Duration(cmp.Or(a.cursor.maxIdle, maxIdle))*time.Millisecond)
	} else {
		p.Close()
	}
	if ok {
		p.append(first)
	}
}

// page has encoded rows.
type page struct {
	rows    int
	encoded []byte
}

func (p *pages) fill(count int) page {
	count = cmp.Or(count, p.of.cursor.count, defaultCount)
	out, n := command.Call{Level: p.of.call.Level, Budget: p.of.call.Budget}, 0
	for ; p.more && n < count && len(out.Out) < maxPage; n++ {
		out.Budget.Enter() // an idle cursor no longer has its page
		appendRow(&out, p.ahead)
		out.Budget.Leave()
		p.ahead, p.more = p.pull()
	}
	return page{n, out.Out}
}

func (p *pages) append(next page) {
	c := p.of.call
	c.Out = resp.AppendArray(c.Out, 2)
	beginResults(c, p.of.env.Total, next.rows)
	c.Out = append(c.Out, next.encoded...)
	if !p.more {
		p.id = 0
	}
	c.Out = resp.AppendInt(c.Out, p.id)
}

// Next implements [paging.Cursor]. The owner of the call's budget makes the pauses. TIMEOUT holds for each page.
func (p *pages) Next(count int, _ func() bool) (reply []byte, more bool) {
	a := p.of
	var next page
	ok := a.compute(a.call, func() error {
		next = p.fill(count)
		return a.env.Err()
	})
	if ok {
		p.append(next)
	}
	reply = a.call.Out
	a.call.Out = nil
	return reply, ok && p.more
}

// Close implements [paging.Cursor].
func (p *pages) Close() { p.stop() }
