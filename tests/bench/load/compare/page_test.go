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
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func rendered(t *testing.T, n *numbers, file string) string {
	t.Helper()
	text, err := n.render(file)
	require.NoError(t, err)
	require.NotContains(t, string(text), "<no value>")
	require.NotContains(t, string(text), "NaN")
	return string(text)
}

func TestPagesAreMadeFromTheNumbers(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "docs")
	n := exampleNumbers()
	require.NoError(t, os.WriteFile(filepath.Join(dir, readmeFile), []byte("before\n"+readmeBegin+"old\n"+readmeEnd+"after\n"), 0o600))
	require.NoError(t, n.write(dir))
	for file, wants := range map[string][]string{
		pageFile: {
			"All figures are of commit abc, measured on 2026-01-02 beside Valkey 9.1.0.",
			"| ratio to Valkey with WAITAOF | ratio to Valkey |\n",
			"| SET, 1 client | 1×1 | 40,000 | 1.2× | 0.7× |\n",
			"| geometric mean of all loads | | | **1.2×** | **0.67×** |\n",
			"| string | 11 | 44 | 22 | 55 | 330 | 670 |\n",
			"| `SET`, 1,000/s | 2.0 / 4.0 | 4.0 / 8.0 | 6.0 / 12 |\n",
		},
		readmeFile: {
			"before\n" + readmeBegin + "\n| | diskv | Valkey with WAITAOF | Valkey | etcd |\n",
			"\n\n* **1.2×** the throughput of Valkey with WAITAOF\n* **0.67×** the throughput of Valkey\n* **5.0×** the throughput of etcd\n\n",
			"| 2.0 ms (p99: 4.0 ms) | 4.0 ms (p99: 8.0 ms) | 6.0 ms (p99: 12 ms) |  |\n",
			readmeEnd + "after\n",
		},
		detailsFile: {
			"| SET, 1 client | 1×1 | 40,000 | 60,000 | 0.7× | 25 | 17 |",
			"| write, 1 client | 40,000 | 8,000 | 5.0× | 25 | 120 |\n",
			"| diskv, at a follower | 4.0 | 2.0 |\n",
			"**0.10× (0.09–0.11)**",
			"2 cores (Example), 8.0 GiB, Linux 6.1, ext4.",
			"110 µs (p99: 210)",
			"warms up for 2s and measures for 10s",
			"No request failed.",
		},
	} {
		text, err := os.ReadFile(filepath.Join(dir, file))
		require.NoError(t, err)
		for _, want := range wants {
			require.Contains(t, string(text), want, file)
		}
	}

	// The numbers alone suffice to recreate the page.
	read, err := readNumbers(dir)
	require.NoError(t, err)
	require.Equal(t, n, read)
	require.NoError(t, os.Remove(filepath.Join(dir, pageFile)))
	require.NoError(t, run(t.Context(), []string{"--render", "--out", dir}, io.Discard))
	again, err := os.ReadFile(filepath.Join(dir, pageFile))
	require.NoError(t, err)
	require.Equal(t, rendered(t, n, pageFile), string(again))

	require.NoError(t, os.WriteFile(filepath.Join(dir, readmeFile), []byte(readmeBegin), 0o600))
	require.ErrorContains(t, n.write(dir), "has no place for the figures")
	require.NoError(t, n.write(filepath.Join(dir, "../trial")), "it leaves the README alone")
}

func TestFiguresOfAnotherCommitSaySo(t *testing.T) {
	n := exampleNumbers()
	n.Zones.Commit = "old"
	page := rendered(t, n, pageFile)
	require.Equal(t, 1, strings.Count(page, "commit"), page)
	require.Contains(t, rendered(t, n, detailsFile), "medians of 3 rounds (of commit old):")

	n.Latency.Commit = "old"
	n.Bulk = map[string]*bulkResults{"restart": {origin: origin{Commit: "older"}, Rounds: []pair{{1, 2}}}}
	page = rendered(t, n, pageFile)
	require.Contains(t, page, "**This page mixes commits.**")
	require.Contains(t, page, "rounds (of commit old).")
	require.Contains(t, page, "loading them (of commit older) |")
	require.Contains(t, rendered(t, n, readmeFile), "per second (of commit old) |")
	require.Equal(t, []string{"latency", "restart"}, n.staleParts("abc"))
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
	page := rendered(t, &numbers{Cold: r}, detailsFile)
	require.Contains(t, page, "| GET, all keys | 1,000 | 2,000 | 0.5× |")
	require.Contains(t, page, "| SET, hot keys, beside Kvrocks with fsync | 1,000 | 500 | 2.0× |")
}

func TestFailuresAreOnThePage(t *testing.T) {
	r := example()
	for i := range r.Measured {
		if m := &r.Measured[i]; m.Workload == "read, 256 clients" && m.System == etcd {
			m.Report.Errors = map[string]int64{"Unavailable": 2}
			m.Report.Missing = 1
		}
	}
	page := rendered(t, &numbers{Etcd: r}, detailsFile)
	require.Contains(t, page, "read, 256 clients, etcd: Unavailable 6 times; read, 256 clients, etcd: 3 keys were not there.")
	require.NotContains(t, page, "No request failed")
}

func TestPageOfOneRoundOfSomeLoads(t *testing.T) {
	r := example()
	r.Measured, r.Syncs = r.Measured[:2], r.Syncs[:1]
	n := &numbers{Valkey: r}
	page := rendered(t, n, pageFile) + rendered(t, n, detailsFile) + rendered(t, n, readmeFile)
	require.Contains(t, page, "| 40,000 | 60,000 | 0.7× |", "one number has no ends")
	require.NotContains(t, page, "| HSET |")
	for _, unmeasured := range []string{"everysec", "## Three zones", "## Beside etcd", "## Memory", "## Latency", "## Recovery", "| Valkey with WAITAOF"} {
		require.NotContains(t, page, unmeasured)
	}
}

func TestPagesAndReadmeAreUpToDate(t *testing.T) {
	const docs = "../../../../docs"
	n, err := readNumbers(docs)
	require.NoError(t, err)
	files, err := n.files(docs)
	require.NoError(t, err)
	for _, name := range []string{pageFile, detailsFile, readmeFile} {
		got, err := os.ReadFile(filepath.Join(docs, name))
		require.NoError(t, err)
		require.Equal(t, string(files[name]), string(got), "%s: edit its template, and run compare with --render", name)
	}
}

func TestPartsOfOtherMachinesAreNamed(t *testing.T) {
	n := exampleNumbers()
	n.Etcd.Machine.Cores = 4
	require.Equal(t, "2 cores (Example), 8.0 GiB, Linux 6.1, ext4 for valkey, latency, memory, zones; 4 cores (Example), 8.0 GiB, Linux 6.1, ext4 for etcd", n.machines())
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
	require.Equal(t, 3+2*len(loadsOf(valkey)), bars, "with the background and the legend")
	chart := string(exampleNumbers().chart())
	require.Contains(t, chart, `width="510.0"`, "the longest bar, of 1.25, fills the chart")
	require.Contains(t, chart, `width="272.0"`, "two thirds")
	require.Contains(t, chart, ">0.7×<")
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
