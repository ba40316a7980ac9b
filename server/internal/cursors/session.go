package cursors

import (
	"time"

	"diskv/internal/state/paging"
)

// Session is the [paging.Table] of one long read, on its client's goroutine.
type Session struct {
	table  *Table
	read   Read
	wanted func() bool
	opened *cursor         // nil: none
	paged  *paging.Request // has taken a page; nil: none
}

// Begin returns the session of a read. wanted reports whether its client still waits. [Session.End] must follow.
func (t *Table) Begin(read Read, wanted func() bool) *Session {
	return &Session{table: t, read: read, wanted: wanted}
}

// Open implements [paging.Table]. Requests for the cursor wait for the end of the session.
func (s *Session) Open(pages paging.Cursor, owner string, maxIdle time.Duration) int64 {
	s.opened = &cursor{Read: s.read, pages: pages, owner: owner, maxIdle: maxIdle, orders: make(chan order), ended: make(chan struct{})}
	s.table.add(s.opened)
	return s.opened.id
}

// Answer implements [paging.Table]. The read gives up its turn meanwhile, because the cursor needs one.
func (s *Session) Answer(req paging.Request) []byte {
	s.read.Reader.Rest()
	defer s.read.Reader.Work()
	if !req.Delete {
		s.paged = &req
	}
	return s.table.answer(req, s.wanted)
}

// End follows the last use of the read by its client. delivered says that the reply was complete. End returns true if
// the read has become a cursor: the table then ends its reader.
func (s *Session) End(delivered bool) (kept bool) {
	t, c := s.table, s.opened
	if s.paged != nil && !delivered {
		s.paged.Delete = true
		t.answer(*s.paged, s.wanted)
	}
	if c == nil {
		return false
	}
	if !delivered {
		t.remove(c)
		c.pages.Close()
		return false
	}
	s.wanted = nil // the cursor keeps its session, but must not keep the client
	t.park(c)
	go t.serve(c)
	return true
}
