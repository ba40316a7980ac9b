package monitor

import (
	"time"

	"diskv/server/node"
)

// ObserveColdRead records a read from a value file. Any goroutine may call it.
func (m *Metrics) ObserveColdRead(d time.Duration) { m.coldReadTime.observeTime(d) }

// ColdReadLatency returns percentiles of these reads since the start.
func (m *Metrics) ColdReadLatency() (p50, p99 time.Duration) {
	d := m.coldReadTime.read()
	return d.time(0.5), d.time(0.99)
}

// values exports the numbers of the setting values-on-disk.
func (e exporter) values(s *node.Status, m *Metrics) {
	v := &s.Values
	e.gauge("values_on_disk", "1 if the group has the setting values-on-disk.", flag(v.On))
	e.counter("value_reads_total", "Values that commands have opened with values-on-disk, in memory or not.", uint64(v.Reads))
	e.counter("value_cold_reads_total", "Values that were read from value files for commands.", uint64(v.ColdReads))
	e.histogram("value_cold_read_seconds", "Latency of one read from a value file. Long reads and backups are left out.", m.coldReadTime.read(), fineTimes)
	e.gauge("value_files", "Value files that the state uses.", float64(v.Files))
	e.gauge("value_file_bytes", "Size of these files.", float64(v.FileBytes))
	e.gauge("value_garbage_bytes", "Bytes in these files that no key needs.", float64(v.Garbage()))
	e.gauge("value_cache_bytes", "Values from these files that are in memory too.", float64(v.CachedBytes))
	e.counter("value_spilled_bytes_total", "Bytes that were written from memory into value files.", uint64(v.Spilled))
	e.counter("value_cleaned_bytes_total", "Bytes that were copied out of value files with much garbage.", uint64(v.Cleaned))
	e.counter("value_spill_failures_total", "Failed attempts to write a value file.", uint64(v.FailedSpills))
	e.gauge("value_writes_wait", "1 while writes wait until values have moved to the disk.", flag(v.WritesWait))
	e.gauge("value_files_damaged", "Damaged value files that are not replaced yet.", float64(v.DamagedFiles))
	e.counter("value_read_failures_total", "Reads from value files that failed, or had a wrong checksum.", uint64(v.FailedReads))
	e.counter("value_repairs_total", "Damaged values that were written again from a sound copy.", uint64(v.Repaired))
}

// reportValues describes the value files of a member. The counts and the latency begin with its start.
type reportValues struct {
	Files        int     `json:"files"`
	FileBytes    int64   `json:"file_bytes"`
	GarbageBytes int64   `json:"garbage_bytes"`
	CachedBytes  int64   `json:"cached_bytes"`
	Reads        int64   `json:"reads"`
	ColdReads    int64   `json:"cold_reads"`
	P50          float64 `json:"p50"` // of the cold reads, in seconds
	P99          float64 `json:"p99"`
	DamagedFiles int     `json:"damaged_files"`
	Repaired     int64   `json:"repaired"` // values
}

func valuesOf(s *node.Status, m *Metrics) *reportValues {
	v := &s.Values
	if !v.On && v.Files == 0 {
		return nil
	}
	p50, p99 := m.ColdReadLatency()
	return &reportValues{
		Files: v.Files, FileBytes: v.FileBytes, GarbageBytes: v.Garbage(), CachedBytes: v.CachedBytes,
		Reads: v.Reads, ColdReads: v.ColdReads, P50: p50.Seconds(), P99: p99.Seconds(),
		DamagedFiles: v.DamagedFiles, Repaired: v.Repaired,
	}
}
