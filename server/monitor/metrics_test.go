package monitor

import (
	"maps"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"diskv/datadir/archive"
	"diskv/internal/health"
	"diskv/internal/state/census"
	"diskv/internal/state/upstream"
	"diskv/internal/sys/certs"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/oncall"
	"diskv/server/node"
	"diskv/server/transport"
)

// countsOf returns the counts of a command.
func countsOf(m *Metrics, name string) (found CommandReading) {
	for r := range m.Used {
		if r.Name == name {
			found = r
		}
	}
	return found
}

func newTestMetrics() *Metrics { return NewMetrics(kv.Commands().With(&kv.Spec{Name: "ping"}), 0) }

func TestCountsOfACommand(t *testing.T) {
	m := newTestMetrics()
	get, ok := kv.Lookup([]byte("get"))
	require.True(t, ok)
	for range m.Used {
		require.Fail(t, "nothing was tried")
	}
	m.Command(get).Done(time.Millisecond, false)
	m.Command(get).Done(time.Millisecond, true)
	m.Command(get).Reject()
	m.Command(get).Reject()
	m.Command(&kv.Spec{Name: "nosuch"}).Reject()
	m.Command(nil).Done(time.Millisecond, false)
	m.Command(nil).Reject()
	r := countsOf(m, "get")
	require.EqualValues(t, 2, r.Calls())
	require.EqualValues(t, 1, r.Failed)
	require.EqualValues(t, 2, r.Rejected)
	require.Positive(t, r.Time())

	m.Reset()
	require.Zero(t, countsOf(m, "get"))
	m.Command(get).Done(time.Millisecond, true)
	r = countsOf(m, "get")
	require.EqualValues(t, 1, r.Calls())
	require.EqualValues(t, 1, r.Failed)
	require.Zero(t, r.Rejected)
	require.EqualValues(t, 3, m.commands[get].latency.read().count, "what Prometheus sees goes on")
}

func TestCountingDoesNotAllocate(t *testing.T) {
	m := newTestMetrics()
	get, _ := kv.Lookup([]byte("get"))
	decided := []replica.Decided{{Commands: 3, Bytes: 90}}
	require.Zero(t, testing.AllocsPerRun(100, func() {
		m.Command(get).Done(time.Millisecond, true)
		m.ObserveSync(time.Millisecond, 1, 100)
		m.ObserveDecided(decided, time.Second)
	}))
}

func BenchmarkCounting(b *testing.B) {
	m := newTestMetrics()
	get, _ := kv.Lookup([]byte("get"))
	for b.Loop() {
		m.Command(get).Done(time.Millisecond, false)
	}
}

// existingMetrics returns the HELP lines of a leader's metrics, by their names.
func existingMetrics() map[string]string {
	m := newTestMetrics()
	m.Command(m.table.All()[0]).Done(time.Millisecond, false)
	leader := node.Status{Peers: make([]transport.PeerStatus, 1), Archive: &archive.Status{}}
	leader.HasLeader, leader.Members, leader.Disks = true, []replica.MemberStatus{{}, {Match: 1}}, make([]replica.DiskStatus, 2)
	leader.Membership = &paxos.Membership{Voters: paxos.FirstMembers(2)}
	m.journal.places[1].lostAt = time.Now()
	leader.Files.ScrubbedAt = time.Now()
	leader.Source = upstream.State{Phase: upstream.Streaming, Ahead: 1}
	exported := make(chan prometheus.Metric, 10_000)
	exporter{ch: exported}.status(&leader)
	exporter{ch: exported}.findings([]*health.Finding{{}})
	exporter{ch: exported}.counts(m)
	exporter{ch: exported}.values(&leader, m)
	exporter{ch: exported}.feed(0, 0)
	exporter{ch: exported}.wayBack(false)
	exporter{ch: exported}.lengths(oncall.Lengths{Longest: map[string]int64{"list": 0}, OnDisk: map[string]int64{"list": 0}, Listed: make([]census.Key, 1)})
	indexCollector{all: make([]kv.IndexStatus, 1)}.Collect(exported)
	exporter{ch: exported}.certificate(&certs.Expiry{})
	close(exported)
	help := make(map[string]string)
	described := regexp.MustCompile(`"(diskv_\w+)", help: "([^"]*)"`)
	for metric := range exported {
		m := described.FindStringSubmatch(metric.Desc().String())
		help[m[1]] = m[2]
	}
	return help
}

func TestDashboardAndAlertsUseExistingMetrics(t *testing.T) {
	there := existingMetrics()
	maps.Copy(there, proxyMetrics(t))
	for _, file := range []string{"docs/oncall.md", "packaging/monitoring/alerts.yml", "packaging/monitoring/dashboard.json", "docs/monitoring.md", "docs/backups.md"} {
		text, err := os.ReadFile("../../" + file)
		require.NoError(t, err)
		used := regexp.MustCompile(`(diskv_\w+?)(_bucket|_sum|_count)?\b`).FindAllStringSubmatch(string(text), -1)
		require.NotEmpty(t, used)
		for _, name := range used {
			require.Contains(t, there, name[1], file)
		}
	}
}

// The HELP lines are the reference for the metrics.
func TestEveryMetricIsDescribed(t *testing.T) {
	help := existingMetrics()
	require.NotEmpty(t, help)
	for name, text := range help {
		require.Regexp(t, `\w \w.*\.$`, text, "the HELP line of %s is no sentence", name)
	}
}
