package main

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPageIsMadeFromTheNumbers(t *testing.T) {
	dir := t.TempDir()
	r := exampleNumbers()
	require.NoError(t, r.write(dir))
	page, err := os.ReadFile(filepath.Join(dir, pageFile))
	require.NoError(t, err)
	for _, want := range []string{
		"# Performance\n",
		"2026-01-02, commit abc, Valkey 9.1.0",
		"2025-03-04:",
		"diskv reaches **0.7×** of Valkey's throughput",
		"| SET, 1 client | 1×1 | 40,000 | 60,000 | 0.7× | 25 | 17 |\n",
		"`appendfsync everysec` | 64×1 | 40,000 | 100,000 | 0.4× | 25 | 10 |\n",
		"| write, 1 client | 40,000 | 8,000 | 5.0× | 25 | 120 |\n",
		"| diskv | 300 | 310 | 50 | 1.5% |\n| Valkey |",
		"| diskv, at a follower | 4.0 | 2.0 |\n",
		"**0.10× (0.09–0.11)**",
		"| string | 11 | 44 | 22 | 55 | 330 | 670 |\n",
		"| diskv | 5,000 | 1.2 s |\n",
		"2 cores (Example), 8.0 GiB, Linux 6.1, ext4.",
		"110 µs (p99: 210)",
		"warms up for 2s and measures for 10s",
		"| SET, 1 client | 0.025 | 0.075 | 0.017 | 0.050 |\n",
		"No request failed.",
	} {
		require.Contains(t, string(page), want)
	}
	require.NotContains(t, string(page), "<no value>")

	// The numbers alone suffice to recreate the page.
	read, err := readNumbers(dir)
	require.NoError(t, err)
	require.Equal(t, r, read)
	require.NoError(t, os.Remove(filepath.Join(dir, pageFile)))
	require.NoError(t, run(t.Context(), []string{"--render", "--out", dir}, io.Discard))
	again, err := os.ReadFile(filepath.Join(dir, pageFile))
	require.NoError(t, err)
	require.Equal(t, string(page), string(again))
}

func TestWritesStandBesideBothKindsOfKvrocks(t *testing.T) {
	r := &results{}
	for _, l := range coldLoads {
		for i, name := range l.systems() {
			m := measured{Workload: l.title, System: name, Processor: 1, Lasted: 1}
			m.Report.Throughput = []float64{1000, 2000, 500}[i]
			r.Measured = append(r.Measured, m)
		}
	}
	page, err := (&numbers{Cold: r}).page()
	require.NoError(t, err)
	require.Contains(t, string(page), "| GET, all keys | 1,000 | 2,000 | 0.5× |")
	require.Contains(t, string(page), "| SET, hot keys, beside Kvrocks with fsync | 1,000 | 500 | 2.0× |")
}

func TestFailuresAreOnThePage(t *testing.T) {
	r := example()
	for i := range r.Measured {
		if m := &r.Measured[i]; m.Workload == "read, 256 clients" && m.System == etcd {
			m.Report.Errors = map[string]int64{"Unavailable": 2}
			m.Report.Missing = 1
		}
	}
	page, err := (&numbers{Etcd: r}).page()
	require.NoError(t, err)
	require.Contains(t, string(page), "read, 256 clients, etcd: Unavailable 6 times; read, 256 clients, etcd: 3 keys were not there.")
	require.NotContains(t, string(page), "No request failed")
}

func TestPageOfOneRoundOfSomeLoads(t *testing.T) {
	r := example()
	r.Measured, r.Syncs = r.Measured[:2], r.Syncs[:1]
	page, err := (&numbers{Valkey: r}).page()
	require.NoError(t, err)
	require.Contains(t, string(page), "| 40,000 | 60,000 | 0.7× |", "one number has no ends")
	require.NotContains(t, string(page), "| HSET |")
	require.NotContains(t, string(page), "NaN")
	for _, unmeasured := range []string{"everysec", "## Three zones", "## Beside etcd", "## Memory per key"} {
		require.NotContains(t, string(page), unmeasured)
	}
}

func TestPageOfTheManualIsUpToDate(t *testing.T) {
	const docs = "../../../../docs"
	n, err := readNumbers(docs)
	require.NoError(t, err)
	want, err := n.page()
	require.NoError(t, err)
	got, err := os.ReadFile(filepath.Join(docs, pageFile))
	require.NoError(t, err)
	require.Equal(t, string(want), string(got), "edit the template, and run compare with --render")
}

func TestPartsOfOtherMachinesAreNamed(t *testing.T) {
	n := exampleNumbers()
	n.Etcd.Machine.Cores = 4
	require.Equal(t, "2 cores (Example), 8.0 GiB, Linux 6.1, ext4 for Valkey, zones, restart; 4 cores (Example), 8.0 GiB, Linux 6.1, ext4 for etcd", n.machines())
}

func TestFailedPartKeepsItsNumbers(t *testing.T) {
	n := exampleNumbers()
	require.ErrorIs(t, replace(&n.Zones)(nil, io.EOF), io.EOF)
	require.Equal(t, exampleNumbers(), n)
	require.NoError(t, replace(&n.Zones)(&zoneResults{Rounds: 9}, nil))
	require.Equal(t, 9, n.Zones.Rounds)
}

func TestUnknownNumbersAreNotOverwritten(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, numbersFile), []byte(`{"other":1}`), 0o600))
	require.ErrorContains(t, run(t.Context(), []string{"--out", dir}, io.Discard), `unknown field "other"`)
}

func TestChartHasABarForEachFigure(t *testing.T) {
	in := xml.NewDecoder(bytes.NewReader(exampleNumbers().chart()))
	bars := 0
	for {
		token, err := in.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err, "it is XML")
		if e, ok := token.(xml.StartElement); ok && e.Name.Local == "rect" {
			bars++
		}
	}
	require.Equal(t, 1+len(workloads), bars, "and the background")
	chart := string(exampleNumbers().chart())
	require.Contains(t, chart, `width="340.0"`, "two thirds of Valkey's line, which ends its panel")
	require.Contains(t, chart, `width="510.0"`, "the longest bar fills the panel of etcd")
	require.Contains(t, chart, ">5.0×<")
}

func TestNumbersForPeople(t *testing.T) {
	require.Equal(t, "0", count(0))
	require.Equal(t, "999", count(999.4))
	require.Equal(t, "1,000", count(999.6))
	require.Equal(t, "1,234,567", count(1234567))
	for x, want := range map[float64]string{0: "0", 0.1: "0.10", 0.0456: "0.046", 0.996: "1.0", 1.52: "1.5", 9.96: "10", 523.4: "520", 169_090: "170,000"} {
		require.Equal(t, want, rounded(x))
	}
	for s, want := range map[spread]string{
		{0.87, 0.86, 0.88}: "0.87× (0.86–0.88)",
		{0.86, 0.68, 1.46}: "0.9× (0.7–1.5)",
		{0.42, 0.42, 0.42}: "0.4×",
		{0.04, 0.03, 0.2}:  "0.04× (0.03–0.2)",
	} {
		require.Equal(t, want, s.timesWithRange())
	}
	require.Equal(t, "1.5", mib(3<<19))
	require.Equal(t, "2,000", mib(2<<30))
	require.Equal(t, "redis-server --save '' 'a b'", commandLine([]string{"redis-server", "--save", "", "a b"}))
}

func TestDownload(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path != "/profile" {
			http.Error(w, "profiles are off", http.StatusNotFound)
			return
		}
		_, _ = io.WriteString(w, "samples")
	}))
	t.Cleanup(web.Close)
	path := filepath.Join(t.TempDir(), "x")
	require.NoError(t, download(web.URL+"/profile", 1, path))
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "samples", string(got))
	require.ErrorContains(t, download(web.URL+"/other", 1, path), "profiles are off")
}
