// Package paging connects the cursors of FT.AGGREGATE, which the store computes, with the table in which a member keeps them.
package paging

import "time"

// The errors by which clients know that a cursor has ended. They begin with the words of Redis.
const (
	NotFound     = "Cursor not found"      // for READ
	DoesNotExist = "Cursor does not exist" // for DEL
)

// Cursor is an aggregation that waits on its view. Only one goroutine at a time may use it.
type Cursor interface {
	// Next returns the next page or an error, as a reply in RESP3. A count of 0 means that of the first page. Next calls
	// pause after each millisecond and before its memory grows. After a false, the reply is nil.
	Next(count int, pause func() bool) (reply []byte, more bool)
	// Close ends the aggregation.
	Close()
}

// Request is a call of FT.CURSOR.
type Request struct {
	ID     int64
	Owner  string // must be that of the cursor
	Delete bool
	Count  int
}

// Missing returns the beginning of the error for a cursor that is not open.
func (r Request) Missing() string {
	if r.Delete {
		return DoesNotExist
	}
	return NotFound
}

// Table has the cursors of a group, for one read.
type Table interface {
	// Open keeps the read as a cursor, and returns its id. The table closes the cursor.
	Open(c Cursor, owner string, maxIdle time.Duration) (id int64)
	// Answer returns the reply to a request in RESP3. It may block.
	Answer(Request) []byte
}
