package monitor

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"diskv/internal/sys/input"
)

// httpServer returns the server for the status page, health checks and metrics.
func (m *Monitor) httpServer() *http.Server {
	registry := prometheus.NewRegistry()
	//nolint:staticcheck // their successors in package collectors only call them, and add database/sql to the build
	registry.MustRegister(prometheus.NewGoCollector(), prometheus.NewProcessCollector(prometheus.ProcessCollectorOpts{}), m)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", m.page)
	mux.HandleFunc("GET /status.json", m.status)
	mux.HandleFunc("GET /cluster.json", m.serveCluster)
	mux.HandleFunc("GET /charts.json", m.serveCharts)
	mux.HandleFunc("GET /livez", m.livez)
	mux.HandleFunc("GET /healthz", m.livez)
	mux.HandleFunc("GET /readyz", m.readyz)
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		promhttp.HandlerFor(prometheus.Gatherers{registry, m.indexMetrics(r)}, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
	handlePprof(mux, m.node.Options().Pprof)
	quiet := slog.NewLogLogger(m.node.Logger().Handler(), slog.LevelDebug) // anybody can cause failed handshakes at will
	return &http.Server{
		Handler: m.guard(mux), ErrorLog: quiet, MaxHeaderBytes: 32 << 10,
		ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
	}
}

// may checks the credentials of a request.
func (m *Monitor) may(r *http.Request, command string) bool {
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid address counts as another machine
	user, password, _ := r.BasicAuth()
	return m.clients.Admits(net.TCPAddrFromAddrPort(remote), user, password, command)
}

// guard demands the permission for INFO, and for profiles that for MONITOR. Only the health
// checks are public.
func (m *Monitor) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		command := "info"
		if strings.HasPrefix(r.URL.Path, "/debug/") {
			command = "monitor"
		}
		if slices.Contains([]string{"/livez", "/healthz", "/readyz"}, r.URL.Path) || m.may(r, command) {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="diskv"`)
		http.Error(w, "log in as a user with +"+command+"; without a password, protected mode admits only this machine", http.StatusUnauthorized)
	})
}

// livez reports whether the loop responds.
func (m *Monitor) livez(w http.ResponseWriter, _ *http.Request) {
	if _, err := m.node.Status(); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
}

// readyz reports whether the member can serve now. It must lead, or its leader must
// answer, and it must not be drained.
func (m *Monitor) readyz(w http.ResponseWriter, r *http.Request) {
	settle, err := input.Duration(cmp.Or(r.URL.Query().Get("settle"), "0"))
	if err != nil {
		http.Error(w, "settle: give a duration such as 30s", http.StatusBadRequest)
		return
	}
	s, err := m.node.Status()
	if err == nil {
		s.Ready, s.Why = readiness(&s)
	}
	if s.Ready && m.router.View().Copying { // as for a proxy; the status calls it a follower that is behind
		s.Ready, s.Why = false, "this member has fallen behind, and copies a snapshot"
	}
	commit := s.Commit
	if err == nil && s.Ready && s.Leader != s.Identity.Index {
		commit, err = m.router.AskLeader(r.Context(), s.Leader)
	}
	if err == nil && s.Ready && r.URL.Query().Has("caught-up") {
		err = m.catchUp.check(s.Applied, commit)
	}
	if err == nil && s.Ready {
		err = m.catchUp.settle(m.node.Uptime(), settle, s.Leader == s.Identity.Index && s.LeaderChanges == 1)
	}
	switch {
	case (err != nil || !s.Ready) && !m.may(r, "info"):
		http.Error(w, "not ready", http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, "not ready: "+err.Error(), http.StatusServiceUnavailable)
	case !s.Ready:
		http.Error(w, "not ready: "+s.Why, http.StatusServiceUnavailable)
	default:
		_, _ = fmt.Fprintln(w, "ready")
	}
}
