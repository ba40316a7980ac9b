package monitor

import (
	"crypto/sha256"
	_ "embed" // the page
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/http/pprof"
	"strconv"
	"strings"
	"time"
)

var (
	//go:embed page/status.html
	pageMarkup string
	//go:embed page/status.css
	pageStyle string
	//go:embed page/text.js
	textScript string
	//go:embed page/charts.js
	chartsScript string
	//go:embed page/top.js
	topScript string
	//go:embed page/status.js
	statusScript string

	pageScript = "'use strict';\n" + textScript + chartsScript + topScript + statusScript
)

// statusPage is the whole status page. It needs no other file or server.
var statusPage = strings.NewReplacer("<style>", "<style>"+pageStyle, "<script>", "<script>"+pageScript).Replace(pageMarkup)

// pagePolicy lets a browser run only the page's own script and style, and connect only
// to the node that served the page.
var pagePolicy = "default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'" +
	"; script-src '" + hashOf(pageScript) + "'; style-src '" + hashOf(pageStyle) + "'"

// hashOf returns the hash of an inline script or style for the Content-Security-Policy.
func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}

// page serves the status page.
func (m *Monitor) page(w http.ResponseWriter, _ *http.Request) {
	head := w.Header()
	head.Set("Content-Type", "text/html; charset=utf-8")
	head.Set("Content-Security-Policy", pagePolicy)
	head.Set("Cache-Control", "no-cache")
	head.Set("Referrer-Policy", "no-referrer")
	head.Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write([]byte(statusPage))
}

// status serves the report of this member as JSON. ?after= leaves out the history up
// to a time, in ms since the Unix epoch.
func (m *Monitor) status(w http.ResponseWriter, r *http.Request) {
	after := int64(0)
	if text := r.URL.Query().Get("after"); text != "" {
		var err error
		after, err = strconv.ParseInt(text, 10, 64)
		if err != nil {
			http.Error(w, "after: must be a Unix time in milliseconds", http.StatusBadRequest)
			return
		}
	}
	report, err := m.report(after)
	serveJSON(w, report, err)
}

// serveCluster serves the state of the cluster, with the report of the member at the
// address in ?member=.
func (m *Monitor) serveCluster(w http.ResponseWriter, r *http.Request) {
	c, err := m.gather()
	if err != nil {
		serveJSON(w, nil, err)
		return
	}
	user, password, _ := r.BasicAuth()
	hasKeys := !m.node.Options().Shardmaster()
	rights := rights{
		Arguments: m.clients.Trusts(user, password, "slowlog", "get"),
		Clients:   m.clients.Trusts(user, password, "client", "list"),
		Keys:      hasKeys && m.clients.Trusts(user, password, "scan", "0"),
	}
	shown := c.shownTo(rights, r.URL.Query().Get("member"))
	if watcher := m.metrics.OnCall; watcher != nil {
		may := func(command ...string) bool { return m.clients.Trusts(user, password, command...) }
		shown.Largest = showLargest(watcher, may)
		shown.Top = showTop(watcher, may)
	}
	if hasKeys {
		if all := m.node.Indexes(); len(all) > 0 {
			lists := m.clients.Trusts(user, password, "ft._list")
			shown.Indexes = showIndexes(all, func(db int) bool {
				return lists && (db == 0 || m.clients.Trusts(user, password, "select", strconv.Itoa(db)))
			})
		}
	}
	serveJSON(w, shown, nil)
}

// serveCharts serves the charts of the cluster for the period in ?period=.
func (m *Monitor) serveCharts(w http.ResponseWriter, r *http.Request) {
	i, err := periodNamed(r.URL.Query().Get("period"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c, err := m.gatherCharts(i)
	serveJSON(w, map[string]any{
		"end": periods[i].end(time.Now()), "step": periods[i].step, "length": periods[i].length, "columns": columnNames,
		"points": c.all, "members": c.members,
	}, err)
}

func serveJSON(w http.ResponseWriter, value any, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_ = json.NewEncoder(w).Encode(value)
}

// handlePprof serves profiles if on is true.
func handlePprof(mux *http.ServeMux, on bool) {
	if !on {
		mux.HandleFunc("/debug/pprof/", func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "profiles are off: start diskvd with --pprof, or with DISKV_PPROF=true in the environment", http.StatusNotFound)
		})
		return
	}
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
}
