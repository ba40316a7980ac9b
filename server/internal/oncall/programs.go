package oncall

import (
	"sync"
	"time"

	"diskv/internal/state/top"
)

// Traffic counts what a connection has sent and got.
type Traffic struct{ Commands, BytesIn, BytesOut int64 }

// Connection describes a connection of a client at one moment.
type Connection struct {
	Origin  top.Origin
	Total   Traffic
	Counted *Traffic // the part of Total that Programs has seen; the connection keeps it, and only Programs uses it
}

// Connections yields the open connections of clients.
type Connections func(yield func(Connection) bool)

// Programs measures the load of each program. Connections count their traffic anyway, so it only collects the differences.
type Programs struct {
	connections Connections

	mu     sync.Mutex
	window window
	loads  map[top.Origin]*load
}

// load is the faded traffic of one origin.
type load struct {
	connections                 int
	commands, bytesIn, bytesOut float64
}

// mostOrigins bounds the table. Some programs give each connection its own name, and then only their hosts are kept.
const mostOrigins = 1024

// Closed counts the last traffic of a connection. describe runs only while somebody watches.
func (p *Programs) Closed(describe func() (_ Connection, isClient bool)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.window.open() {
		return
	}
	if c, isClient := describe(); isClient {
		p.count(c)
	}
}

// count adds the new traffic of a connection to the load of its origin.
func (p *Programs) count(c Connection) *load {
	l, was := p.loadOf(c.Origin), *c.Counted
	is := Traffic{max(c.Total.Commands, was.Commands), max(c.Total.BytesIn, was.BytesIn), max(c.Total.BytesOut, was.BytesOut)}
	l.commands += float64(is.Commands - was.Commands)
	l.bytesIn += float64(is.BytesIn - was.BytesIn)
	l.bytesOut += float64(is.BytesOut - was.BytesOut)
	*c.Counted = is
	return l
}

func (p *Programs) loadOf(o top.Origin) *load {
	if p.loads[o] == nil && len(p.loads) >= mostOrigins {
		o = top.Origin{Host: o.Host}
	}
	if p.loads[o] == nil && len(p.loads) >= 2*mostOrigins {
		o = top.Origin{}
	}
	if p.loads[o] == nil {
		p.loads[o] = new(load)
	}
	return p.loads[o]
}

// read returns the rates. The first reading starts the counting, and has none.
func (p *Programs) read(now time.Time) []top.Program {
	var open []Connection
	for c := range p.connections {
		open = append(open, c)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.window.open() {
		p.loads = make(map[top.Origin]*load)
		for _, c := range open {
			*c.Counted = c.Total
		}
	}
	seconds, fade := p.window.read(now, p.stop)
	rows := []top.Program{}
	if seconds == 0 {
		return rows
	}
	for _, c := range open {
		p.count(c).connections++
	}
	for o, l := range p.loads {
		if l.commands < 1 && l.bytesIn+l.bytesOut < 1<<10 {
			delete(p.loads, o) // it is idle
			continue
		}
		rows = append(rows, top.Program{
			Origin:      top.Origin{Host: top.Text(o.Host), User: top.Text(o.User), Name: top.Text(o.Name), Library: top.Text(o.Library)},
			Connections: l.connections, Commands: l.commands / seconds, BytesIn: l.bytesIn / seconds, BytesOut: l.bytesOut / seconds,
		})
		*l = load{commands: l.commands * fade, bytesIn: l.bytesIn * fade, bytesOut: l.bytesOut * fade}
	}
	return rows
}

// stop ends the counting.
func (p *Programs) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.window.close()
	p.loads = nil
}
