package kv_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/tests/support/coldtest"
	"diskv/tests/support/kvtest"
)

// thinned returns a machine with files of about 16 values, from which every nth value is deleted.
func thinned(t *testing.T, n int) diskMachine {
	t.Helper()
	const keys = 320
	m := coldKeys(t, keys)
	for i := 0; i < keys; i += n {
		m.Expect(fmt.Sprint("DEL k", i), "1")
	}
	return m
}

func TestALowDiskCleansLittleGarbage(t *testing.T) {
	m := thinned(t, 20)
	values := m.Store.Values()
	require.Equal(t, cold.Calm, values.Pressure())
	values.LimitDisk(cold.Room{Known: true, Bytes: 1 << 20, Crowded: true, Low: true})
	for values.Pressure() != cold.Calm {
		require.Positive(t, m.spill().Released)
	}
	stats := m.stats()
	require.Less(t, stats.Garbage(), stats.FileBytes/100)
}

func TestACleaningStaysWithinItsRoom(t *testing.T) {
	m := thinned(t, 2)
	values := m.Store.Values()
	values.LimitDisk(cold.Room{Known: true})
	require.Equal(t, cold.Result{}, m.spill())
	require.Equal(t, cold.Calm, values.Pressure(), "another walk over all keys would not help")

	const room = 12_000
	values.LimitDisk(cold.Room{Known: true, Bytes: room})
	require.Equal(t, cold.Due, values.Pressure())
	require.Positive(t, m.spill().Released)
	require.LessOrEqual(t, m.stats().Cleaned, int64(room))
}

func TestTheLastResortCleansOneFileThatIsMostlyGarbage(t *testing.T) {
	m := thinned(t, 5)
	values := m.Store.Values()
	room := cold.Room{Known: true, Crowded: true, Low: true, LastResort: 1 << 20}
	values.LimitDisk(room)
	require.Equal(t, cold.Result{}, m.spill(), "too little garbage")

	for i := range 320 {
		if i%5 > 1 {
			m.Expect(fmt.Sprint("DEL k", i), "1")
		}
	}
	values.LimitDisk(cold.Room{Known: true, Crowded: true, Low: true, LastResort: 1})
	m.spill()
	require.Zero(t, m.stats().Cleaned, "no file fits")
	require.Equal(t, cold.Calm, values.Pressure())

	files := m.stats()
	values.LimitDisk(room)
	require.Equal(t, cold.Due, values.Pressure())
	require.Positive(t, m.spill().Released)
	require.Less(t, m.stats().Cleaned, files.FileBytes/int64(files.Files)/2)
}

func TestSmallFilesAreMerged(t *testing.T) {
	m := withDisk(kvtest.New(t))
	for i := range 200 {
		m.fill(fmt.Sprint("k", i, "-"), 1)
		m.spill()
	}
	require.Less(t, m.stats().Files, 50)
	m.Expect("GET k0-0", valueNumber(0))
}

// The log after the snapshot may turn the setting on.
func TestAStartSpillsWithoutTheSetting(t *testing.T) {
	const memory = 100_000
	for level, spills := range map[release.Level]bool{release.ValuesOnDisk - 1: false, release.Current: true} {
		m := diskMachine{Machine: kvtest.New(t)}
		m.Store.RaiseLevel(level)
		m.fill("k", 1000)
		config := cold.Config{Disk: new(coldtest.Disk), Memory: memory, Starts: true}
		started, err := restoreOn(config, records(t, m.Store.Image()))
		require.NoError(t, err)
		require.Equal(t, m.Store.Digest(), started.Digest())
		require.Equal(t, spills, heapOf(started) < 3*memory, "after the snapshot")

		m.Store = started
		m.fill("more", 1000)
		m.spill()
		require.Equal(t, spills, heapOf(started) < 3*memory, "after the log")

		started.Values().OnMiss(nil)
		for started.Values().Pressure() != cold.Calm {
			m.spill()
		}
		require.Zero(t, m.stats().Files, "the setting has stayed off")
	}
}

func heapOf(s *kv.Store) int64 { return s.Values().Stats().HeapBytes }
