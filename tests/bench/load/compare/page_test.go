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
	r := example()
	require.NoError(t, r.write(dir))
	page, err := os.ReadFile(filepath.Join(dir, pageFile))
	require.NoError(t, err)
	for _, want := range []string{
		"# Performance\n",
		"Measured on 2026-01-02",
		"diskv reaches **0.67×** of Valkey's rate",
		"| SET, 1 client | 1 × 1 | 40,000 / 60,000 | 0.67× | 75 µs / 50 µs | 25 µs / 17 µs |\n",
		"| write, 1 client | 40,000 / 8,000 | 5.00× | 25 µs / 125 µs | 75 µs / 375 µs | 25 µs / 125 µs |\n",
		"| diskv | 300 MiB | 310 MiB | 50.0 MiB | 1.5 % |\n| Valkey |",
		"| string | 1 / 4 | 2 / 5 | 3 / 6 |\n",
		"| diskv | 5,000 | 1.2 s |\n",
		"2 cores (Example), 8,192 MiB of memory, Linux 6.1, ext4.",
		"110 µs (100 µs to 200 µs) (p50)",
		"warms up for 2s and measures for 10s",
		"    valkey-server --port 1 --save ''\n",
		"No request failed.",
	} {
		require.Contains(t, string(page), want)
	}
	require.NotContains(t, string(page), "<no value>")

	// The numbers alone suffice to recreate the page.
	read, err := readResults(dir)
	require.NoError(t, err)
	require.Equal(t, r, read)
	require.NoError(t, os.Remove(filepath.Join(dir, pageFile)))
	require.NoError(t, run(t.Context(), []string{"--render", "--out", dir}, io.Discard))
	again, err := os.ReadFile(filepath.Join(dir, pageFile))
	require.NoError(t, err)
	require.Equal(t, string(page), string(again))
}

func TestFailuresAreOnThePage(t *testing.T) {
	r := example()
	for i := range r.Measured {
		if m := &r.Measured[i]; m.Workload == "read, 256 clients" && m.System == etcd {
			m.Report.Errors = map[string]int64{"Unavailable": 2}
			m.Report.Missing = 1
		}
	}
	page, err := r.page()
	require.NoError(t, err)
	require.Contains(t, string(page), "read, 256 clients, etcd: Unavailable 6 times; read, 256 clients, etcd: 3 keys were not there.")
	require.NotContains(t, string(page), "No request failed")
}

func TestPageOfOneRoundOfSomeLoads(t *testing.T) {
	r := example()
	r.Measured, r.Syncs = r.Measured[:2], r.Syncs[:1]
	page, err := r.page()
	require.NoError(t, err)
	require.Contains(t, string(page), "| 40,000 / 60,000 | 0.67× |", "one number has no ends")
	require.NotContains(t, string(page), "| HSET |")
	require.NotContains(t, string(page), "NaN")
}

func TestChartHasABarForEachFigure(t *testing.T) {
	in := xml.NewDecoder(bytes.NewReader(example().chart()))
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
	chart := string(example().chart())
	require.Contains(t, chart, `width="340.0"`, "two thirds of Valkey's line, which ends its panel")
	require.Contains(t, chart, `width="510.0"`, "the longest bar fills the panel of etcd")
	require.Contains(t, chart, ">5.00×<")
}

func TestNumbersForPeople(t *testing.T) {
	require.Equal(t, "0", count(0))
	require.Equal(t, "999", count(999.4))
	require.Equal(t, "1,000", count(999.6))
	require.Equal(t, "1,234,567", count(1234567))
	require.Equal(t, "0.42×", times(0.4167))
	require.Equal(t, "523 µs", microseconds(523.4))
	require.Equal(t, "1.52 ms", microseconds(1523))
	require.Equal(t, "15.2 ms", microseconds(15230))
	require.Equal(t, "1.5 MiB", mib(3<<19))
	require.Equal(t, "2,048 MiB", mib(2<<30))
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
