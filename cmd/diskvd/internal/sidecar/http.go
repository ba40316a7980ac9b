package sidecar

import (
	"fmt"
	"net/http"

	"diskv/internal/redis/proxy"
)

// status describes the proxy and its member.
type status struct {
	proxy.Status
	draining  bool
	ready     bool
	moves     int64
	usesRedis bool
	piped     int // connections at Redis
}

func (s *Server) status() status {
	s.lock()
	defer s.unlock()
	m := s.core.Members()
	return status{Status: s.core.Status(), draining: s.draining, ready: m.Ready(), moves: max(m.Moves-1, 0),
		usesRedis: m.Redis().Address != "", piped: len(s.side.pipes)}
}

// Handler serves /livez, /readyz and /metrics. None of them reveals an address or any data, so they need no login.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		s.status()
		_, _ = fmt.Fprintln(w, "ok")
	})
	mux.HandleFunc("GET /readyz", s.readyz)
	mux.HandleFunc("GET /metrics", s.metrics)
	return mux
}

func (s *Server) readyz(w http.ResponseWriter, _ *http.Request) {
	switch now := s.status(); {
	case now.draining:
		http.Error(w, "not ready: the proxy is stopping", http.StatusServiceUnavailable)
	case !now.ready && !now.usesRedis:
		http.Error(w, "not ready: no member is ready; the log of the proxy has the causes", http.StatusServiceUnavailable)
	default:
		_, _ = fmt.Fprintln(w, "ready")
	}
}

func (s *Server) metrics(w http.ResponseWriter, _ *http.Request) {
	now := s.status()
	flag := map[bool]int64{true: 1}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	for _, m := range []struct {
		name, kind string
		value      int64
		help       string
	}{
		{"ready", "gauge", flag[now.ready], "1 if the chosen member is ready."},
		{"exactly_once", "gauge", 1, "Always 1: the proxy serves only groups that run each write once."},
		{"connections", "gauge", int64(now.Open + now.piped), "Open connections of the application."},
		{"uses_redis", "gauge", flag[now.usesRedis], "1 while Redis takes the commands, during a move."},
		{"sessions", "gauge", int64(now.Sessions), "Numbered commands under way."},
		{"buffer_bytes", "gauge", now.Buffers, "Memory of unanswered commands and unread replies."},
		{"connections_total", "counter", now.Connections, "Accepted connections."},
		{"commands_total", "counter", now.Commands, "Answered commands."},
		{"failovers_total", "counter", now.moves, "Changes of the chosen member."},
		{"resumed_connections_total", "counter", now.Resumed, "Connections that went on after their connection to a member had ended."},
		{"recovered_replies_total", "counter", now.Fetched, "Writes that a failed member had executed, and whose reply the group has supplied."},
		{"revoked_commands_total", "counter", now.Revoked, "Numbered commands that a failed member had not executed."},
		{"returned_jobs_total", "counter", now.Refunds, "Blocking pops whose elements went back because the worker had left."},
		{"unknown_results_total", "counter", now.Unknown, "Commands that got UNKNOWNRESULT from the proxy."},
		{"refused_commands_total", "counter", now.Refused, "Commands that the proxy has given up without executing them."},
		{"overtaken_connections_total", "counter", now.Overtaken, "Closed connections whose unanswered writes may have run behind later ones."},
		{"evicted_connections_total", "counter", now.Evicted, "Connections that were closed to free their memory."},
		{"subscriber_gaps_total", "counter", now.Gaps, "Times at which a subscriber may have missed messages."},
		{"unanswered_publishes_total", "counter", now.Unpublished, "PUBLISH commands that got UNKNOWNRESULT, because the proxy could not repeat them."},
	} {
		name := "diskv_proxy_" + m.name
		_, _ = fmt.Fprintf(w, "# HELP %s %s\n# TYPE %s %s\n%s %d\n", name, m.help, name, m.kind, name, m.value)
	}
}
