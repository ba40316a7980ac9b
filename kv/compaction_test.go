package kv

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
	"diskv/tests/support/size"
)

// sparseStore returns a store in which deletions have left gaps between the keys.
func sparseStore() *Store {
	s := New()
	for i := range 6000 {
		key := fmt.Sprintf("{%d}%05d", i%7, i)
		switch i % 3 {
		case 0:
			executeLine(s, "SET", key, strings.Repeat("v", 100+i/5990*3000))
		case 1:
			executeLine(s, "SET", key, key, "EX", fmt.Sprint(1000+i))
		default:
			executeLine(s, "HSET", key, "field", key)
		}
	}
	for i := range 6000 {
		if i%4 != 0 {
			executeLine(s, "DEL", fmt.Sprintf("{%d}%05d", i%7, i))
		}
	}
	runtime.GC()
	return s
}

func itemsOf(s *Store) map[string]keyspace.Item {
	items := map[string]keyspace.Item{}
	s.space.DBs[0].Ascend(0, nil, func(_ shard.ID, it keyspace.Item) bool {
		items[string(it.Key())] = it
		return true
	})
	return items
}

func never() bool        { return false }
func anyGain(int64) bool { return true }

func TestDefragmentMovesKeysAndKeepsTheState(t *testing.T) {
	s := sparseStore()
	digest, before := s.Digest(), itemsOf(s)
	for key, it := range before {
		it.SetAccess(0, int64(key[len(key)-1]))
	}
	for step := range s.Defragment(func(int64) bool { return false }) {
		step(never)
	}
	require.Equal(t, before, itemsOf(s), "it would free too little")
	for step := range s.Defragment(anyGain) {
		step(never)
	}
	for step := range s.Compact() {
		step()
	}
	require.Equal(t, digest, s.Digest())
	RequireInvariants(t, s)
	moved := 0
	for key, it := range itemsOf(s) {
		require.EqualValues(t, key[len(key)-1], it.Accesses())
		if it != before[key] {
			moved++
		}
	}
	require.Greater(t, moved, len(before)/4)
}

func TestCompactKeepsConcurrentWrites(t *testing.T) {
	for _, write := range [][]string{{"SET", "{0}00000", "new"}, {"DEL", "{4}00004"}, {"SWAPDB", "0", "1"}, {"FLUSHALL"}} {
		s, plain := sparseStore(), sparseStore()
		executeLine(plain, write...)
		steps, next := make(chan func()), make(chan struct{})
		all := s.Compact()
		go func() {
			defer close(steps)
			for step := range all {
				steps <- step
				<-next
			}
		}()
		executeLine(s, write...)
		for step := range steps {
			step()
			next <- struct{}{}
		}
		require.Equal(t, plain.Digest(), s.Digest(), write)
		RequireInvariants(t, s)

		image := s.Image()
		executeLine(s, "SET", "{1}later", "v")
		require.Equal(t, plain.Digest(), record.Digest(image.Records), "an image of the copies is immutable")
	}
}

// valueShapes has a command for each way in which values lie in the heap. KEY and NUMBER change with each call.
var valueShapes = map[string][]string{
	"strings":        {"SET", "KEY", strings.Repeat("v", 300), "EX", "1000"},
	"long strings":   {"SET", "KEY", strings.Repeat("v", 3000)},
	"paged strings":  {"SETRANGE", "KEY", "0", strings.Repeat("v", 17_000)},
	"small hashes":   {"HSETEX", "KEY", "EX", "1000", "FIELDS", "1", "f", strings.Repeat("v", 300)},
	"large hashes":   {"HSETEX", "KEY", "EX", "1000", "FIELDS", "2", "f", strings.Repeat("v", 700), "g", strings.Repeat("v", 700)},
	"one huge hash":  {"HSET", "hash", "KEY", strings.Repeat("v", 700)},
	"appended lines": {"APPEND", "KEY", strings.Repeat("v", 2500)},
}

// thinOut writes about so many bytes of a shape to some stores, and then removes most of it.
func thinOut(command []string, total int, stores ...*Store) {
	count := total / len(strings.Join(command, ""))
	for _, s := range stores {
		for i := range count {
			line := slices.Clone(command)
			line[slices.Index(line, "KEY")] = fmt.Sprintf("{%d}%d", i%50, i)
			executeLine(s, line...)
		}
		for i := range count {
			if key := fmt.Sprintf("{%d}%d", i%50, i); i%11 != 0 && command[1] == "hash" {
				executeLine(s, "HDEL", "hash", key)
			} else if i%11 != 0 {
				executeLine(s, "DEL", key)
			}
		}
	}
}

func gapsOfTheHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapInuse - stats.HeapAlloc)
}

func TestDefragmentBringsTheGapsCloseToTheHeapOfNewValues(t *testing.T) {
	for _, name := range []string{"strings", "long strings", "small hashes", "large hashes", "one huge hash"} {
		s := New()
		s.RaiseLevel(release.Current)
		empty := gapsOfTheHeap()
		thinOut(valueShapes[name], 8<<20, s)
		before, steps := gapsOfTheHeap()-empty, 0
		for step := range s.Defragment(anyGain) {
			step(never)
			steps++
		}
		require.Less(t, gapsOfTheHeap()-empty, before/2, name)
		require.Greater(t, steps, 10, name)
		runtime.KeepAlive(s)
	}
}

func TestDefragmentKeepsWritesAndImages(t *testing.T) {
	for name, command := range valueShapes {
		s, plain := New(), New()
		s.RaiseLevel(release.Current)
		plain.RaiseLevel(release.Current)
		thinOut(command, size.Pick(2<<20, 8<<20), s, plain)
		runtime.GC()
		image, digest, i := s.Image(), s.Digest(), 0
		for step := range s.Defragment(anyGain) {
			step(never)
			i++
			line := slices.Clone(command)
			line[slices.Index(line, "KEY")] = fmt.Sprintf("{%d}%d", i*11%50, i*11)
			require.Equal(t, executeLine(plain, line...), executeLine(s, line...))
		}
		require.Greater(t, i, 1, name)
		require.Equal(t, plain.Digest(), s.Digest(), name)
		require.Equal(t, digest, record.Digest(image.Records), name)
		RequireInvariants(t, s)
	}
}
