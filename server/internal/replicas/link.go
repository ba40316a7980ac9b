package replicas

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"diskv/internal/redis/backlog"
	"diskv/kv"
	"diskv/server/internal/reserve"
	"diskv/server/internal/settings"
)

// The phases of a link, with the words of Redis.
const (
	measuring = iota
	copying
	online
)

var phaseNames = [...]string{measuring: "wait_bgsave", copying: "send_bulk", online: "online"}

// stallTime is the time for which a replica may take no bytes. One that loads its copy may take
// longer, as long as it sends signs of life.
const stallTime = time.Minute

// The reasons to end a link, for the log.
var (
	errLeft    = errors.New("the connection has ended")
	errEnded   = errors.New("the replication stream has ended, or this member has loaded a snapshot")
	errSlow    = errors.New("it is too far behind: see client-output-buffer-limit")
	errMemory  = errors.New("the old values and the writes that wait for it take too much memory: give it a faster line, or raise --max-memory")
	errStalled = fmt.Errorf("it has read nothing for %v", stallTime)
)

// Link sends a full copy or the feed, or both, to one replica.
//
// Invariant: start.Offset <= sent <= available. A link before the phase online counts in Hub.copying.
type Link struct {
	hub      *Hub
	conn     Conn
	replconf Replconf
	request  Request
	start    backlog.Position // after the copy, or where the replica continues

	// Used by the sender only.
	copy      *kv.RDB // nil: none, or sent
	copyBytes int64
	cursor    backlog.Cursor

	// Used by the loop only.
	backlog   *backlog.Backlog // nil: the link gets no further bytes
	softSince time.Duration    // uptime since which the lag is above the soft limit; 0: it is not

	// A link holds memory during its copy, and while it is far behind the backlog.
	copyHold *reserve.Hold
	lagHold  atomic.Pointer[reserve.Hold]

	phase        atomic.Int32
	available    atomic.Int64 // offset up to which the cursor may read
	sent         atomic.Int64
	acknowledged atomic.Int64
	writing      atomic.Int64  // uptime at the start of the present write; 0: none
	grown        chan struct{} // announces a new value of available; capacity 1

	ended context.Context
	end   context.CancelCauseFunc
}

// follow passes the end of the present feed to the sender, or ends the link. It runs on the loop.
func (l *Link) follow(b *backlog.Backlog, now time.Duration) {
	reason := l.obstacleAfter(l.backlog, l.start.Offset)
	switch {
	case b != l.backlog:
		reason = errEnded
	case reason != nil:
		l.showRefusal(reason.Error()) // before the replica asks again
	default:
		if l.tooFarBehind(b, now) {
			reason = errSlow
		} else if before := l.available.Swap(b.End().Offset); before != b.End().Offset {
			signal(l.grown)
		}
	}
	if reason != nil {
		l.backlog = nil
		l.end(reason)
	}
	l.holdLag(reason == nil && l.sent.Load() < b.Start()-harmlessLag)
}

// harmlessLag is the bytes before the backlog that a link may keep without a hold.
const harmlessLag = 1 << 20

// hold opens a hold whose end ends the link.
func (l *Link) hold() *reserve.Hold { return l.hub.node.Reserve().Hold(func() { l.end(errMemory) }) }

// holdLag opens or releases lagHold. It runs on the loop.
func (l *Link) holdLag(lags bool) {
	if holds := l.lagHold.Load() != nil; lags && !holds {
		l.lagHold.Store(l.hold())
	} else if !holds {
		return
	}
	if !lags || l.ended.Err() != nil { // close may have missed the new one
		l.lagHold.Swap(nil).Release()
	}
}

// tooFarBehind applies the limit of replicas. A link within the backlog takes no memory of its own.
func (l *Link) tooFarBehind(b *backlog.Backlog, now time.Duration) bool {
	sent, limit := l.sent.Load(), l.hub.settings.Output[settings.Replica].Load()
	lag := b.End().Offset - sent
	if sent >= b.Start() {
		lag = 0
	}
	switch {
	case limit.Soft == 0 || lag < limit.Soft:
		l.softSince = 0
	case l.softSince == 0:
		l.softSince = now
	case int64((now - l.softSince).Seconds()) > limit.Seconds:
		return true
	}
	return limit.Exceeded(lag)
}

func (l *Link) closeIfStalled(now time.Duration) {
	since := time.Duration(l.writing.Load())
	loads := l.phase.Load() == online && l.conn.Silence() < stallTime
	if since != 0 && now-since > stallTime && !loads {
		l.end(errStalled)
	}
}

// Acknowledge takes the offset of REPLCONF ACK.
func (l *Link) Acknowledge(offset int64) {
	if before := l.acknowledged.Swap(offset); before == 0 {
		l.hub.guesses.confirm(l.address())
	}
}

// Left ends the link, because its connection cannot be read any more.
func (l *Link) Left() { l.end(errLeft) }

// Send answers the request, and sends the feed until the link ends. It closes the connection.
func (l *Link) Send() {
	defer l.close()
	context.AfterFunc(l.ended, l.conn.HangUp)
	log := l.hub.node.Logger().With("replica", l.conn.Addr())
	var err error
	if l.copy == nil {
		log.Info("a replica continues", "offset", l.start.Offset)
		err = l.sendContinue()
	} else {
		log.Info("a replica gets a full copy", "bytes", l.copyBytes, "dialect", l.copy.Dialect().String())
		err = l.sendCopy()
	}
	if err == nil && l.replconf.copyOnly {
		return
	}
	for err == nil {
		err = l.sendFeed()
	}
	l.end(errLeft)
	if reason := context.Cause(l.ended); errors.Is(reason, errLeft) {
		log.Info("a replica has left")
	} else {
		log.Warn("a replica was disconnected", "reason", reason)
	}
}

// close removes the link from its hub.
func (l *Link) close() {
	l.end(errLeft)
	l.hub.remove(l)
	l.copy, l.cursor = nil, backlog.Cursor{}
	l.copyHold.Release()
	l.lagHold.Swap(nil).Release()
	if l.phase.Load() != online {
		l.hub.copying.Add(-1)
	}
}

func (l *Link) sendContinue() error {
	status := "+CONTINUE"
	if l.replconf.knowsIDs {
		status += " " + l.start.ID.String()
	}
	_, err := fmt.Fprintf(l, "%s\r\n", status)
	return err
}

func (l *Link) sendCopy() error {
	l.phase.Store(copying)
	sent := func() {}
	if l.guessesRelease() {
		sent = l.hub.guesses.begin(l.address())
	}
	head := fmt.Sprintf("$%d\r\n", l.copyBytes)
	if l.request.Partial {
		head = fmt.Sprintf("+FULLRESYNC %v %d\r\n%s", l.start.ID, l.start.Offset, head)
	}
	if _, err := l.Write([]byte(head)); err != nil {
		return err
	}
	if _, err := l.copy.WriteTo(l); err != nil {
		return err
	}
	sent()
	l.copy = nil
	l.copyHold.Release()
	l.phase.Store(online)
	l.hub.copying.Add(-1)
	return nil
}

// sendFeed sends the next bytes, or waits for them.
func (l *Link) sendFeed() error {
	if part := l.cursor.Next(l.available.Load()); len(part) > 0 {
		_, err := l.Write(part)
		l.sent.Store(l.cursor.Offset())
		return err
	}
	select {
	case <-l.grown:
		return nil
	case <-l.ended.Done():
		return l.ended.Err()
	}
}

// Write sends bytes to the replica, and counts them.
func (l *Link) Write(b []byte) (int, error) {
	l.writing.Store(int64(l.hub.node.Uptime()))
	defer l.writing.Store(0)
	n, err := l.conn.Write(b)
	l.hub.BytesOut.Add(int64(n))
	return n, err
}
