package pipeline

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/internal/readers"
)

const errReadEnded = "CLUSTERDOWN the read has ended before its reply; try again"

// source says how a long reply leaves. Nothing can replace half a reply, so only a closed connection frees the memory behind it.
// That must not happen to a client that is owed the replies of writes, so its long replies are staged before any part leaves.
type source uint8

// The sources. All but the first are staged, and differ in their way without a spool.
const (
	streamed source = iota // each part leaves at once
	rider                  // a short reply stays in memory, and a longer one becomes an error
	owedView               // it is streamed after all, and the pool of readers drops it last; also the reply to a forwarded write
	owedLink               // it stays in memory while there is some, because the other member would break off a stalled reply
)

// outflow sends one reply in parts. The client holds its pushes meanwhile.
type outflow struct {
	client
	replies *Replies
	reader  *readers.Reader
	whole   bool // a handler needs the reply in the output
	source  source

	mark    int64     // of the reply in the output, as long as no part has left
	staged  bool      // a part is in the spool
	start   int       // of the unsent part of the reply in the output
	size    int       // bytes of all parts
	left    bool      // a part has left
	checked time.Time // the client was still there
	refusal string    // the reply stays incomplete for this reason
}

func (w *Replies) newOutflow(r *readers.Reader, from source) outflow {
	return outflow{
		client: w.client, replies: w, reader: r, source: from, whole: w.withinReply() && !w.step.streams,
		mark: w.out.Mark(), start: w.out.Len(), checked: time.Now(),
	}
}

// add appends a part, and reports whether the caller must call step before the next one.
func (o *outflow) add(part []byte) (due bool) {
	if !o.replies.drops() {
		o.out.Append(part)
		o.size += len(part)
	}
	return len(part) == 0 || o.out.Len() >= conn.FlushBytes
}

// step sends the reply so far if it is large enough, and reserves the working memory of its
// source. It reports whether the reply goes on.
func (o *outflow) step(memory int64) bool {
	if !o.replies.capturing || o.replies.step.streams {
		if o.out.DropOversized(o.size) {
			o.refusal = errReadEnded
			o.conn.Quit()
			return false
		}
	}
	if o.whole || o.out.Withholds() {
		memory += 2 * int64(o.out.Len()-o.start)
	} else if o.source != streamed {
		o.refusal = o.stage()
		if o.refusal != "" {
			return false
		}
	} else if o.out.Len() >= conn.FlushBytes {
		if !o.send() {
			o.refusal = errReadEnded
			return false
		}
	}
	err := o.reader.Reserve(memory, o.wanted)
	switch {
	case errors.Is(err, readers.ErrTooLarge):
		o.refusal = fmt.Sprintf(verdict.ReadExceedsMemoryFormat, o.member.readers.Most())
	case err != nil:
		o.refusal = errReadEnded
	default:
		if !o.wanted() {
			o.refusal = errReadEnded
		}
	}
	return o.refusal == ""
}

const (
	// maxUnstaged is the longest reply of a rider that may stay in memory. A longer one could cost its client the replies of writes.
	maxUnstaged = 256 << 10
	// maxStagedRead is the size from which another long reply counts as too large for the spool. Some reads never end.
	maxStagedRead = 1 << 30
)

// stage moves a long reply to the spool. Without space there, it returns a refusal unless the source has another way.
func (o *outflow) stage() (refusal string) {
	if o.out.Len()-o.start < conn.FlushBytes {
		return ""
	}
	staged := false
	if o.source == rider || o.size < maxStagedRead {
		staged = o.out.Stage()
	}
	switch {
	case staged:
		o.staged = true
		o.start = 0
		o.checked = time.Now()
	case o.source == owedView:
		o.source = streamed
	case o.source == owedLink:
		o.out.SetUnsent(o.out.Len())
		if !o.out.FitsReads(0) {
			return verdict.ReadLacksMemory
		}
	case o.out.Len()-o.start > maxUnstaged:
		return verdict.RiderLost
	}
	return ""
}

// send sends the output, and keeps its memory for the next part.
func (o *outflow) send() bool {
	o.left = o.left || o.staged || o.out.Len() > o.start
	ok := o.reader.Send(o.out.SendPart)
	o.start, o.checked = 0, time.Now()
	if !ok {
		o.conn.Quit()
	}
	return ok
}

// wanted reports whether the client still waits for the reply. It looks only after a silence,
// because a client may close its half of the connection and still read. A forwarding member
// then hears that the reply will follow.
func (o *outflow) wanted() bool {
	select {
	case <-o.member.Node.Done():
		return false
	default:
	}
	if time.Since(o.checked) < conn.SlowTime {
		return true
	}
	o.checked = time.Now()
	if o.conn.Gone() {
		return false
	}
	if !o.session.Forwarded || o.whole || o.left {
		return true
	}
	begun := bytes.Clone(o.out.Since(o.start)) // stays, so that a refusal can still replace it
	o.out.Truncate(o.start)
	o.out.Append([]byte(resp.KeepAlive))
	o.start = o.out.Len()
	ok := o.send()
	o.out.Append(begun)
	return ok
}

// end completes the reply and counts its request. A client with half a reply loses its connection.
func (o *outflow) end(req *request) {
	failed := true
	if o.source == rider && o.refusal == errReadEnded {
		o.refusal = verdict.RiderLost
	}
	if o.staged && !o.left && o.refusal != "" {
		o.out.Rewind(o.mark)
		o.start = o.out.Len()
	}
	switch {
	case o.refusal != "" && o.left:
		o.out.Truncate(0)
		o.conn.Quit()
		o.conn.HangUp()
	case o.refusal != "":
		o.out.Truncate(o.start)
		o.replies.failRequest(&req.Request, refusalFor(req, o.refusal))
	case !o.left && !o.staged && command.IsError(o.out.Since(o.start)):
		refusal := command.ErrorText(o.out.Since(o.start))
		o.out.Truncate(o.start)
		o.replies.failRequest(&req.Request, refusal)
	default:
		failed = false
	}
	o.replies.step.streamed = true
	o.replies.step.failed = failed
	o.replies.count(req, o.member.Node.Uptime()-o.reader.Stalled(), o.size, failed)
}
