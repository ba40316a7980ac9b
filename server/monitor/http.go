package monitor

import (
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// httpServer returns the server for the status page, health checks and metrics.
func (m *monitor) httpServer() *http.Server {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), m)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", m.page)
	mux.HandleFunc("GET /status.json", m.status)
	mux.HandleFunc("GET /livez", m.livez)
	mux.HandleFunc("GET /healthz", m.livez)
	mux.HandleFunc("GET /readyz", m.readyz)
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	handlePprof(mux, m.node.Options().Pprof)
	return &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute}
}

// livez reports whether the loop responds.
func (m *monitor) livez(w http.ResponseWriter, _ *http.Request) {
	if _, err := m.node.Status(); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
}

// readyz reports whether the member can serve now. It must lead, or its leader must
// answer.
func (m *monitor) readyz(w http.ResponseWriter, r *http.Request) {
	s, err := m.node.Status()
	if err == nil && s.Ready && s.Leader != s.Identity.Index {
		err = m.router.AskLeader(r.Context(), s.Leader)
	}
	switch {
	case err != nil:
		http.Error(w, "not ready: "+err.Error(), http.StatusServiceUnavailable)
	case !s.Ready:
		http.Error(w, "not ready: "+s.Why, http.StatusServiceUnavailable)
	default:
		_, _ = fmt.Fprintln(w, "ready")
	}
}
