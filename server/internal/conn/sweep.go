package conn

import (
	"net"
	"time"

	"diskv/server/internal/mempool"
	"diskv/server/internal/settings"
	"diskv/server/lobby"
	"diskv/server/node"
	"diskv/server/transport"
)

// This file closes the connections that exceed a limit of memory or of time. Those of members are exempt from the
// settings timeout, tcp-keepalive and client-output-buffer-limit.

const (
	// SlowTime is the time that every client gets to read its replies.
	SlowTime = time.Second
	// congestionChecks is the number of times in SlowTime that a congested member looks for slow clients.
	congestionChecks = 8
)

// UnsentLimit returns the memory for the unsent replies of all clients.
func (p *Pool) UnsentLimit() int64 { return p.Memory.Limit(mempool.Replies) }

// overflowSlack is the part of [Pool.Overflow] that does not depend on --max-memory.
const overflowSlack = 32 << 20

// Overflow returns the bytes of unsent replies above which those of writes congest the member at the latest.
func (p *Pool) Overflow() int64 { return 2*p.UnsentLimit() + overflowSlack }

// Owed returns the bytes of the unsent replies of the clients with a debt; see [Output.Owes].
func (p *Pool) Owed() int64 { return p.owed.Load() }

// MostOf returns the part of the limit for unsent replies from which slow clients lose their connections.
func MostOf(limit int64) int64 { return limit / 4 * 3 }

// SetCongested tells the pool whether the member executes nothing until unsent replies have left.
func (p *Pool) SetCongested(congested bool) {
	p.congested.Store(congested)
	signal(p.congestion)
}

// Sweep enforces the limits of clients until the pool closes. It also calls eachSecond, so that an idle member wakes only once.
func (p *Pool) Sweep(eachSecond func()) {
	var check <-chan time.Time // nil without a congestion
	checks := 0                // within the congestion
	for tick := node.NextSecond(); ; {
		select {
		case <-p.congestion:
			check, checks = nil, 0
			if p.congested.Load() {
				check = time.Tick(SlowTime / congestionChecks)
			}
		case <-check:
			checks++
			if len(p.congestion) == 0 {
				p.closeSlow(p.Loop.Uptime(), checks >= 2*congestionChecks)
			}
		case <-tick:
			tick = node.NextSecond()
			p.closeSlow(p.Loop.Uptime(), false)
			p.evictClients()
			p.closeTimedOut()
			p.divideOwn()
			eachSecond()
		case <-p.outage:
			p.markWaiting()
		case <-p.pushed.Tightened():
			p.closeBacklogged()
		case <-p.closed:
			return
		}
	}
}

// dropSlow disconnects a client that has too many unsent replies or messages.
func (c *Conn) dropSlow() {
	c.pool.SlowClients.Add(1)
	c.pool.Loop.Logger().Warn("a client that does not read its messages was disconnected: see client-output-buffer-limit", "client", c.addr)
	c.HangUp()
	c.Out.pushes.Close()
}

// closeBacklogged disconnects the clients with the longest queues, until the messages take
// at most half of their memory.
func (p *Pool) closeBacklogged() {
	for _, v := range p.victims(func(c *Conn) int64 { return c.Out.pushes.Bytes() }) {
		if !p.pushed.Tight() {
			return
		}
		if open := v.Out.pushes.Close(); open {
			v.dropBacklogged()
		}
	}
}

// timeouts counts the sweeps in a row that have found a client idle, or above its soft limit.
// Only the sweeper uses it.
type timeouts struct {
	heard      int64 // Conn.heard at the last sweep
	idle, soft int64
}

// closeTimedOut disconnects the clients that have been idle or backlogged for too long. The
// sweeper calls it once a second.
func (p *Pool) closeTimedOut() {
	timeout := p.Settings.IdleTimeout.Load()
	if timeout == 0 && p.Unsent.Load()+p.pushed.Bytes()+p.spool.bytes.Load() == 0 && !p.timing {
		return // an idle member need not visit its clients
	}
	p.timing = false
	for _, c := range p.all() {
		o, heard, limit := &c.In.timeouts, c.heard.Load(), c.outputLimit()
		o.idle = countIf(o.idle, timeout > 0 && heard == o.heard && c.idles())
		o.soft = countIf(o.soft, limit.Soft != 0 && c.unsentBytes()+c.Out.Staged() >= limit.Soft)
		o.heard = heard
		p.timing = p.timing || o.idle+o.soft > 0
		switch {
		case o.idle > timeout:
			p.Loop.Logger().Debug("an idle client was disconnected: see timeout", "client", c.addr)
			c.HangUp()
		case o.soft > limit.Seconds && c.service.Traits().Subscribed:
			c.dropBacklogged()
		case o.soft > limit.Seconds:
			c.dropSlow()
		}
	}
}

func countIf(n int64, holds bool) int64 {
	if !holds {
		return 0
	}
	return n + 1
}

// idles reports whether the client neither waits for a reply nor listens for messages.
func (c *Conn) idles() bool {
	t := c.service.Traits()
	return c.awaitsInput() && !t.Waiting && !t.Monitor && !t.Subscribed && !t.Member
}

func (c *Conn) awaitsInput() bool { return c.In.reading.Load() || c.polling.state.Load() == idle }

var noOutputLimit = new(settings.OutputLimit)

// outputLimit returns the limit of the client's class. Any goroutine may call it.
func (c *Conn) outputLimit() *settings.OutputLimit {
	switch t := c.service.Traits(); {
	case t.Member:
		return noOutputLimit
	case t.Subscribed:
		return c.pool.Settings.Output[settings.PubSub].Load()
	}
	return c.pool.Settings.Output[settings.Normal].Load()
}

// KeepAlive applies tcp-keepalive to a new client. As in Redis, a dead one is gone after twice
// that time.
func (p *Pool) KeepAlive(conn net.Conn) {
	socket := transport.Socket(conn)
	if waiting, ok := socket.(*lobby.Conn); ok {
		socket = waiting.Conn
	}
	tcp, ok := socket.(*net.TCPConn)
	if n := p.Settings.KeepAlive.Load(); ok && n != settings.DefaultKeepAlive {
		silence := time.Duration(n) * time.Second
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: n > 0, Idle: silence, Interval: silence / 3, Count: 3})
	}
}

// evictClients disconnects the clients with the largest buffers, until the rest fits into
// maxmemory-clients.
func (p *Pool) evictClients() {
	limit := p.Settings.ClientMemory.Load()
	if limit == 0 {
		return
	}
	victims, total := p.victims((*Conn).evictableBytes), int64(0)
	for _, v := range victims {
		total += v.bytes
	}
	for i := 0; total > limit; i++ {
		total -= victims[i].bytes
		p.Traffic.Evicted.Add(1)
		victims[i].HangUp()
	}
}

// evictableBytes returns the memory of a client that counts toward maxmemory-clients.
func (c *Conn) evictableBytes() int64 {
	if c.service.Traits().NoEvict {
		return 0
	}
	return c.In.held.Load() + c.In.ahead.inMemory.Load() + c.Out.unsent.Load() + c.Out.pushes.Bytes()
}
