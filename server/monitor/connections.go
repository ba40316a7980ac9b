package monitor

import (
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
)

// maxConnections bounds the connections of HTTP. Anybody can open them, and the log must never
// lack a file. Each one may need a second file to ask the leader.
const maxConnections = 64

// connections makes room for a new connection by closing the least recently used one.
type connections struct {
	mu   sync.Mutex
	open []net.Conn // the least recently used first
}

// follow implements [http.Server.ConnState].
func (all *connections) follow(conn net.Conn, state http.ConnState) {
	if encrypted, ok := conn.(*tls.Conn); ok {
		conn = encrypted.NetConn() // its Close never waits for the other side
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if i := slices.Index(all.open, conn); i >= 0 {
		all.open = slices.Delete(all.open, i, i+1)
	} else if state != http.StateNew {
		return
	}
	if state != http.StateClosed {
		all.open = append(all.open, conn)
	}
	if len(all.open) > maxConnections {
		_ = all.open[0].Close()
		all.open = slices.Delete(all.open, 0, 1)
	}
}
