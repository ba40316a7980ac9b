// Package cursors keeps the open cursors of FT.AGGREGATE at one member.
//
// A cursor is a long read that outlives its reply. Behind a load balancer its next request may reach any member, so its id names
// the member that has it, and the others ask that one. Clients forget cursors, so three bounds end them:
//
//  1. A cursor ends after its MAXIDLE.
//  2. All cursors share a part of the readers' memory. Beyond it the least recently used ones end.
//  3. Each stays in the pool of readers, which drops the oldest one when views pin too much old data.
//
// A page is delivered at most once. After a lost page its cursor ends, because the next one would silently leave a gap.
package cursors

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/state/paging"
	"diskv/paxos"
	"diskv/server/internal/readers"
)

// An id has the member in its low bits, and random ones above. JavaScript and Lua keep 53 bits exactly.
const memberBits, idBits = 8, 53

// Env is the member of a table.
type Env struct {
	Self    paxos.ReplicaID
	Readers *readers.Pool
	Done    <-chan struct{} // ends all cursors
	// Ask sends a command to another member, once.
	Ask func(to paxos.ReplicaID, args [][]byte) (resp.Value, error)
}

// Table has the cursors of a member. Any goroutine may use it.
type Table struct {
	env Env

	mu   sync.Mutex
	open []*cursor // the least recently used first
}

// New returns an empty table.
func New(env Env) *Table { return &Table{env: env} }

// Read is a long read that may become a cursor.
type Read struct {
	Reader *readers.Reader
	Memory func() int64 // of the read with its view
	Settle func()       // passes on its side effects
}

// cursor has a goroutine, which computes its pages.
type cursor struct {
	Read
	pages   paging.Cursor
	id      int64
	owner   string
	maxIdle time.Duration

	orders chan order
	ended  chan struct{} // closed when it leaves the table
	bytes  int64         // after its last page; guarded by the table's mu
}

// order asks for a page. Its sender waits for the reply, which is nil if the cursor has ended.
type order struct {
	count  int
	wanted func() bool
	reply  chan []byte
}

func (t *Table) add(c *cursor) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c.id>>memberBits == 0 || t.placeOf(c.id) >= 0 {
		c.id = rand.Int64N(1<<(idBits-memberBits))<<memberBits | int64(t.env.Self)
	}
	t.open = append(t.open, c)
}

func (t *Table) placeOf(id int64) int {
	return slices.IndexFunc(t.open, func(c *cursor) bool { return c.id == id })
}

// use returns the cursor of a request and makes it the most recent one, or returns nil.
func (t *Table) use(req paging.Request) *cursor {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := t.placeOf(req.ID)
	if i < 0 || t.open[i].owner != req.Owner {
		return nil
	}
	c := t.open[i]
	t.open = append(slices.Delete(t.open, i, i+1), c)
	return c
}

// remove ends a cursor, unless it has ended. It does not block.
func (t *Table) remove(c *cursor) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(t.open, c); i >= 0 {
		t.removeAt(i)
	}
}

func (t *Table) removeAt(i int) {
	close(t.open[i].ended)
	t.open = slices.Delete(t.open, i, i+1)
}

// park counts the memory of a cursor after a page, and ends older ones beyond the bound.
func (t *Table) park(c *cursor) {
	if !c.Reader.Park(c.Memory(), func() { t.remove(c) }) {
		t.remove(c)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c.bytes = c.Memory()
	total, limit := int64(0), t.env.Readers.Most()/3*2
	for _, each := range t.open {
		total += each.bytes
	}
	for total > limit && len(t.open) > 1 {
		total -= t.open[0].bytes
		t.removeAt(0)
	}
}

// serve answers the orders of a cursor until it ends.
func (t *Table) serve(c *cursor) {
	defer c.Reader.End()
	defer c.pages.Close()
	defer t.remove(c)
	for {
		select {
		case o := <-c.orders:
			reply, more := c.nextPage(o)
			if more {
				t.park(c)
			} else {
				t.remove(c)
			}
			o.reply <- reply
		case <-time.After(c.maxIdle):
			return
		case <-c.ended:
			return
		case <-t.env.Done:
			return
		}
	}
}

// nextPage computes a page, in turns with the other readers.
func (c *cursor) nextPage(o order) (reply []byte, more bool) {
	if c.hasEnded() {
		return nil, false
	}
	parked := c.Memory()
	c.Reader.Work()
	reply, more = c.pages.Next(o.count, func() bool {
		c.Reader.Rest()
		c.Settle()
		err := c.Reader.Reserve(c.Memory()-parked, o.wanted)
		if err != nil || c.hasEnded() || !o.wanted() {
			return false
		}
		c.Reader.Work()
		return true
	})
	c.Reader.Rest()
	c.Settle()
	return reply, more
}

func (c *cursor) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

// answerHere answers a request for a cursor of this member.
func (t *Table) answerHere(req paging.Request, wanted func() bool) []byte {
	c := t.use(req)
	if c == nil {
		return missing(req)
	}
	if req.Delete {
		t.remove(c)
		return resp.AppendSimple(nil, "OK")
	}
	o := order{req.Count, wanted, make(chan []byte)}
	select {
	case c.orders <- o:
	case <-c.ended:
		return missing(req)
	}
	if reply := <-o.reply; len(reply) > 0 {
		return reply
	}
	return missing(req)
}

func missing(req paging.Request) []byte {
	if req.Delete {
		return resp.AppendError(nil, req.Missing())
	}
	return resp.AppendError(nil, req.Missing()+": it is exhausted, was idle for too long, or its member has restarted or needed the memory; repeat FT.AGGREGATE")
}
