package route

import (
	"bytes"
	"errors"
	"os"
	"time"

	"diskv/internal/redis/resp"
)

// LongReply is the reply to a forwarded command that is large, or the late one of a read. It passes this member in parts.
// A long read cuts off the later replies of its link, because its client may stall. Those behind a write are read afterwards,
// because a session does not keep every large reply.
type LongReply struct {
	links    *outbound
	link     *link
	parts    resp.ReplyParts
	part     []byte
	ofWrite  bool
	finished bool      // its last part has arrived
	later    []passage // of the replies that the link owes behind this one
	// reusable means that the link owes no further reply, and still executes writes.
	reusable bool
	silence  time.Duration // before the first part; the other member sends [resp.KeepAlive] meanwhile

	repeatable, repeated bool // see Repeat
}

// passage is the way in which a reply passes this member.
type passage uint8

const (
	asValue passage = iota
	longRead
	longWrite
)

const (
	// wholeReply is the size up to which a forwarded command gets its reply as a value.
	wholeReply = 256 << 10
	// replyPart is the size of the later parts.
	replyPart = 64 << 10
	// askEvery is the interval at which a silent reply asks whether it is still wanted.
	askEvery = time.Second
)

// readOrBegin reads the next reply, or the beginning of a long one.
func (l *link) readOrBegin(way passage) (resp.Value, *LongReply, error) {
	if way == asValue {
		v, err := l.in.ReadReply()
		return v, nil, err
	}
	parts := l.in.Parts()
	first, err := parts.Append(nil, wholeReply)
	for way == longWrite && err == nil && !parts.Done() && len(first) < wholeReply { // a late reply may yet be a refusal
		first, err = parts.Append(first, wholeReply)
	}
	switch {
	case err != nil:
		return resp.Value{}, nil, err
	case !parts.Done():
		return resp.Value{}, &LongReply{link: l, parts: parts, part: first, ofWrite: way == longWrite}, nil
	}
	v, err := resp.NewReplyReader(bytes.NewReader(first), resp.ReplyOptions{Buffer: min(len(first), 4<<10)}).ReadReply()
	return v, nil, err
}

// Each yields the parts of the reply in RESP3, until yield returns false. A part is valid only
// during its call. An empty part follows each second of silence.
func (r *LongReply) Each(yield func(part []byte) bool) error {
	begun, heard := false, time.Now()
	r.link.waits = func() bool { return (begun && !r.ofWrite || time.Since(heard) < r.silence) && yield(nil) }
	for {
		begun = begun || len(r.part) > 0
		r.finished = r.parts.Done()
		if !yield(r.part) || r.finished {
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

// Repeat asks for the whole reply to a write again, after Each has failed. It returns false if the reply has broken off too often.
func (r *LongReply) Repeat() bool {
	r.repeated = r.repeatable
	return r.repeated
}

// maxRepeats bounds the calls of Repeat in one delivery.
const maxRepeats = 3

// adopt keeps a long reply if it is the next one to be answered. long may be nil.
func (d *delivery) adopt(long *LongReply, next bool) {
	if long == nil || !next {
		long.close()
		return
	}
	long.silence = 2 * (d.router.opts.Replica.RequestTimeout + askEvery)
	long.repeatable = long.ofWrite && d.repeats < maxRepeats
	d.long = long
}

// endLong follows the relay of the long reply to the first command. It reports whether that command is answered.
func (d *delivery) endLong(cmds []forwardedCommand) (answered bool) {
	long := d.long
	d.long = nil
	d.singly = d.singly || !long.ofWrite
	if long.ofWrite && long.finished && len(long.later) > 0 {
		long.link.waits = nil
		d.open = long
	} else {
		long.close()
		for i := range cmds {
			cmds[i].unsure = cmds[i].unsure || cmds[i].sent
			cmds[i].sent = false
		}
	}
	if long.repeated {
		d.repeats++
		return false
	}
	d.release(cmds[:1])
	return true
}

// resume is [delivery.attempt] for the commands whose replies follow the long one of a write on its link.
func (d *delivery) resume(cmds []forwardedCommand) []resp.Value {
	before := d.open
	d.open = nil
	addr := before.link.addr
	ctx, cancel := d.attemptContext(addr)
	defer cancel()
	replies, long, err := before.links.exchangeOn(ctx, before.link, nil, before.later)
	return d.review(addr, cmds[:len(before.later)], replies, long, err)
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
	if r.reusable && r.finished && l.in.Buffered() == 0 && l.conn.SetReadDeadline(time.Time{}) == nil {
		r.links.put(l.addr, l)
	} else {
		r.links.drop(l)
	}
}
