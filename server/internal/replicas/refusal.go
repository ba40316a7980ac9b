package replicas

import (
	"net"
	"strconv"
	"time"
)

// Refusal describes a replica that gets no full copy, because it could not load the data.
type Refusal struct {
	Replica string // its address
	Reason  string // may name a key
	at      time.Duration
}

// refusalLife is the time for which a refusal counts as present. A replica asks again each second.
const refusalLife = 10 * time.Second

// Refusal returns the last refusal, or nil unless its replica still asks.
func (h *Hub) Refusal() *Refusal {
	r := h.refused.Load()
	if r == nil || h.node.Uptime() > r.at+refusalLife {
		return nil
	}
	return r
}

// recordRefusal logs a new reason. A tool that names no port shows the reason to its user, and ends.
func (l *Link) recordRefusal(reason string) {
	h := l.hub
	if last := h.Refusal(); last == nil || last.Reason != reason {
		h.node.Logger().Warn("a replica gets no copy", "replica", l.conn.Addr(), "reason", reason)
	}
	l.showRefusal(reason)
}

// showRefusal keeps the reason for [Hub.Refusal].
func (l *Link) showRefusal(reason string) {
	if l.replconf.port != 0 {
		l.hub.refused.Store(&Refusal{l.address(), reason, l.hub.node.Uptime()})
	}
}

// forgetRefusal ends the refusal of a replica that gets its copy, or continues.
func (l *Link) forgetRefusal() {
	if r := l.hub.refused.Load(); r != nil && r.Replica == l.address() {
		l.hub.refused.CompareAndSwap(r, nil)
	}
}

func (l *Link) address() string {
	return net.JoinHostPort(l.replconf.ip(l.conn), strconv.Itoa(l.replconf.port))
}
