package route

import (
	"bytes"
	"errors"
	"os"
	"time"

	"diskv/internal/redis/resp"
)

// LongReply is the reply to a forwarded read that is large, or late. It passes this member in parts.
type LongReply struct {
	links *outbound
	link  *link
	parts resp.ReplyParts
	part  []byte
	// reusable means that the link owes no further reply, and still executes writes.
	reusable bool
	silence  time.Duration // before the first part; the other member sends [resp.KeepAlive] meanwhile
}

const (
	// wholeReply is the size up to which a forwarded read gets its reply as a value.
	wholeReply = 256 << 10
	// replyPart is the size of the later parts.
	replyPart = 64 << 10
	// askEvery is the interval at which a silent reply asks whether it is still wanted.
	askEvery = time.Second
)

// readOrBegin reads the next reply, or the beginning of a long one.
func (l *link) readOrBegin() (resp.Value, *LongReply, error) {
	parts := l.in.Parts()
	first, err := parts.Append(nil, wholeReply)
	switch {
	case err != nil:
		return resp.Value{}, nil, err
	case !parts.Done():
		return resp.Value{}, &LongReply{link: l, parts: parts, part: first}, nil
	}
	v, err := resp.NewReplyReader(bytes.NewReader(first), resp.ReplyOptions{Buffer: min(len(first), 4<<10)}).ReadReply()
	return v, nil, err
}

// Each yields the parts of the reply in RESP3, until yield returns false. A part is valid only
// during its call. An empty part follows each second of silence.
func (r *LongReply) Each(yield func(part []byte) bool) error {
	begun, heard := false, time.Now()
	r.link.waits = func() bool { return (begun || time.Since(heard) < r.silence) && yield(nil) }
	for {
		begun = begun || len(r.part) > 0
		if !yield(r.part) || r.parts.Done() {
			return nil
		}
		heard = time.Now()
		var err error
		r.part, err = r.parts.Append(r.part[:0], replyPart)
		if err != nil {
			return err
		}
	}
}

// readPatiently reads from the link for as long as its reader waits.
func (l *link) readPatiently(b []byte) (int, error) {
	for {
		if err := l.conn.SetReadDeadline(time.Now().Add(askEvery)); err != nil {
			return 0, err
		}
		n, err := l.conn.Read(b)
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) || !l.waits() {
			return n, err
		}
	}
}

// close ends the reply. The other member stops a read whose link is closed. r may be nil.
func (r *LongReply) close() {
	if r == nil {
		return
	}
	l := r.link
	l.waits = nil
	if r.reusable && r.parts.Done() && l.in.Buffered() == 0 && l.conn.SetReadDeadline(time.Time{}) == nil {
		r.links.put(l.addr, l)
	} else {
		r.links.drop(l)
	}
}
