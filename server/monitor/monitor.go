// Package monitor shows a member and its cluster to its operator: counters, Prometheus metrics, health
// checks and the status page. It changes nothing in the member.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package monitor

import (
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"diskv/internal/release"
	"diskv/internal/sys/iolock"
	"diskv/server/node"
	"diskv/server/route"
)

// Monitor watches one member, and gathers the reports of the others for the status page.
type Monitor struct {
	node    *node.Node
	router  *route.Router
	metrics *Metrics
	clients Clients
	history history
	trends  trends
	slow    slowSyncs
	catchUp catchUp
	looking iolock.Mutex // keeps the statuses for the journal in order

	own     cached[*memberReport]
	cluster cached[*cluster]
	charts  [len(periods)]cached[charts]
}

// New returns the monitor of a member whose event loop has not started.
func New(n *node.Node, router *route.Router, metrics *Metrics, clients Clients) *Monitor {
	metrics.journal.begin(time.Now(), &node.Status{Status: n.Recovered()}, release.Version)
	return &Monitor{
		node: n, router: router, metrics: metrics, clients: clients,
		history: history{metrics: metrics, last: metrics.read(time.Now())},
		trends:  trends{keyless: n.Options().Shardmaster()},
		slow:    slowSyncs{limit: metrics.slowSync, dir: n.Dir().LogPath(), logger: n.Logger()},
	}
}

// look returns the present status, which the journal has seen too. The caller must not change it.
func (m *Monitor) look() (*node.Status, error) {
	m.looking.Lock()
	defer m.looking.Unlock()
	s, err := m.node.Status()
	if err != nil {
		return nil, err
	}
	m.metrics.journal.observe(time.Now(), &s)
	m.metrics.journal.observeReplicas(time.Now(), m.replicas())
	return &s, nil
}

// Run watches the member until its event loop ends. It serves HTTP on the listener, unless
// that is nil.
func (m *Monitor) Run(listener net.Listener) {
	n, metrics := m.node, m.metrics
	m.trends.begin(&m.history.last)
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
	for {
		m.slow.look(time.Now(), metrics.syncTime.read(), metrics.slowSyncs.Load())
		metrics.syncsAreSlow.Store(m.slow.are.Load())
		select {
		case <-time.After(time.Until(time.Now().Truncate(sampleInterval).Add(sampleInterval))): // all members sample together
		case <-n.Done():
			return
		}
		if s, err := m.look(); err == nil {
			m.history.take(time.Now(), s)
			m.trends.take(&m.history.last, gaugesOf(s, metrics))
		}
	}
}
