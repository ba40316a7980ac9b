// Package monitor shows a member to its operator: counters, Prometheus metrics, health
// checks and the status page. It changes nothing in the member.
package monitor

import (
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"diskv/server/node"
	"diskv/server/route"
)

// monitor watches one member.
type monitor struct {
	node    *node.Node
	router  *route.Router
	metrics *Metrics
	history history
	admits  Admits
	slow    slowSyncs
	catchUp catchUp
}

// Run watches a member until its event loop ends. It serves HTTP on the listener, unless
// that is nil.
func Run(n *node.Node, router *route.Router, metrics *Metrics, listener net.Listener, admits Admits) {
	m := &monitor{
		node: n, router: router, metrics: metrics, admits: admits,
		history: history{metrics: metrics, last: metrics.read(time.Now())},
		slow:    slowSyncs{limit: metrics.slowSync, dir: n.Dir().LogPath(), logger: n.Logger()},
	}
	if listener != nil {
		server := m.httpServer()
		var serving sync.WaitGroup
		defer serving.Wait()
		defer server.Close()
		serving.Go(func() {
			if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				n.Logger().Error("the HTTP server has failed", "error", err)
			}
		})
	}
	for tick := time.Tick(sampleInterval); ; {
		m.slow.look(time.Now(), metrics.syncTime.read(), metrics.slowSyncs.Load())
		select {
		case <-tick:
		case <-n.Done():
			return
		}
		if listener == nil {
			continue // without the status page, nobody reads samples
		}
		if s, err := n.Status(); err == nil {
			m.history.take(time.Now(), &s)
		}
	}
}
