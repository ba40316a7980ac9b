package admin

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/host"
	"diskv/kv"
)

// memoryCommands implement MEMORY.
var memoryCommands = container(&kv.Spec{Name: "memory", Arity: -2, Group: "server", Since: "4.0.0", Complexity: "O(1)",
	Summary: "Describes what memory is used for."}, nil,
	Subcommand{Name: "doctor", Arity: 2, Since: "4.0.0",
		Tips:    "request_policy:all_shards response_policy:special nondeterministic_output",
		Summary: "Says in words what is wrong with the memory.", Run: caughtUp(briefly, (*Service).memoryDoctor), Usage: []string{
			"DOCTOR", "    Return memory problems reports."}},
	Subcommand{Name: "malloc-stats", Arity: 2, Since: "4.0.0",
		Tips:    "request_policy:all_shards response_policy:special nondeterministic_output",
		Summary: "Describes the allocator, which is that of Go.", Run: (*Service).memoryMallocStats, Usage: []string{
			"MALLOC-STATS", "    Return internal statistics report from the memory allocator."}},
	Subcommand{Name: "purge", Arity: 2, Since: "4.0.0",
		Tips: "request_policy:all_shards response_policy:all_succeeded", Summary: "Gives memory that is not used back to the system.", Run: (*Service).memoryPurge, Usage: []string{
			"PURGE", "    Attempt to purge dirty pages for reclamation by the allocator."}},
	Subcommand{Name: "stats", Arity: 2, Since: "4.0.0",
		Tips:    "request_policy:all_shards response_policy:special nondeterministic_output",
		Summary: "Describes what memory is used for in numbers.", Run: caughtUp(briefly, (*Service).memoryStats), Usage: []string{
			"STATS", "    Return information about the memory usage of the server."}},
	Subcommand{Name: "usage", Arity: -3, Since: "4.0.0",
		Syntax: "@key [SAMPLES:#count]", Summary: "Returns what memory a key takes.", Usage: []string{
			"USAGE <key> [SAMPLES <count>]", "    Return memory in bytes used by <key> and its value. Nested values are",
			"    sampled up to <count> times (default: 5, 0 means sample all)."}},
)

// memory is the memory usage of the process.
type memory struct {
	heap     uint64 // bytes of objects, including garbage that is not collected yet
	runtime  uint64 // held by the Go runtime, including the heap
	resident uint64 // in RAM, as counted by the system
	peak     uint64 // highest value of resident so far
}

func readMemory() memory {
	// runtime.ReadMemStats would stop all goroutines.
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	heap, total, released := samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()
	out := memory{heap: heap, runtime: total - released, resident: host.Resident()}
	out.peak = max(out.resident, host.PeakResident())
	return out
}

// human formats a number of bytes as INFO does.
func human(n uint64) string {
	if n < 1<<10 {
		return fmt.Sprintf("%dB", n)
	}
	for i, unit := range "KMGTP" {
		if n < 1<<(10*(i+2)) || unit == 'P' {
			return fmt.Sprintf("%.2f%c", float64(n)/float64(uint64(1)<<(10*(i+1))), unit)
		}
	}
	return ""
}

func (s *Service) memoryDoctor(c Conn, _ [][]byte) {
	st, err := s.Node.Status()
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	m := readMemory()
	text := "Nothing stands out: "
	if data := uint64(st.Data); data > 64<<20 && m.resident > 4*data {
		text = "The process holds far more than its data. MEMORY PURGE gives back what is free; clients that ask for many large values at once are a usual cause: "
	}
	replyText(c, text+fmt.Sprintf("%s of data, %s used, %s resident.\n", human(uint64(st.Data)), human(m.heap), human(m.resident)))
}

func (s *Service) memoryMallocStats(c Conn, _ [][]byte) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	replyText(c, fmt.Sprintf(
		"Go %s\nheap: %d in use, %d idle, %d released, %d objects\nstacks: %d\ncollections: %d, paused for %d ns in all\n",
		runtime.Version(), m.HeapInuse, m.HeapIdle, m.HeapReleased, m.HeapObjects, m.StackInuse, m.NumGC, m.PauseTotalNs))
}

func (s *Service) memoryPurge(c Conn, _ [][]byte) {
	debug.FreeOSMemory()
	replyOK(c)
}

// memoryStats implements MEMORY STATS. The values are those of INFO memory.
func (s *Service) memoryStats(c Conn, _ [][]byte) {
	st, err := s.Node.Status()
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	m := readMemory()
	perKey := int64(0)
	if st.Keys > 0 {
		perKey = st.Data / int64(st.Keys)
	}
	ratio := func(part, whole uint64) float64 { return float64(part) / float64(max(whole, 1)) }
	fields := []struct {
		name  string
		value any
	}{
		{"peak.allocated", m.peak},
		{"total.allocated", m.heap},
		{"startup.allocated", 0},
		{"replication.backlog", s.feedStatus().held()},
		{"clients.slaves", 0},
		{"clients.normal", s.Host.ClientMemory()},
		{"cluster.links", queuedForPeers(&st)},
		{"aof.buffer", st.Unsynced.Bytes},
		{"lua.caches", st.Programs.Memory - st.Programs.LibraryMemory},
		{"functions.caches", st.Programs.LibraryMemory},
		{"overhead.total", max(st.Memory-st.Data, 0)},
		{"keys.count", st.Keys},
		{"keys.bytes-per-key", perKey},
		{"dataset.bytes", st.Data},
		{"dataset.percentage", 100 * ratio(uint64(min(st.Data, st.Memory)), uint64(st.Memory))},
		{"peak.percentage", 100 * ratio(uint64(st.Memory), m.peak)},
		{"allocator.allocated", m.heap},
		{"allocator.active", m.runtime},
		{"allocator.resident", m.resident},
		{"allocator-fragmentation.ratio", ratio(m.runtime, m.heap)},
		{"allocator-fragmentation.bytes", m.runtime - m.heap},
		{"allocator-rss.ratio", ratio(m.resident, m.runtime)},
		{"allocator-rss.bytes", m.resident - m.runtime},
		{"rss-overhead.ratio", 1.0},
		{"rss-overhead.bytes", 0},
		{"fragmentation", ratio(m.resident, m.heap)},
		{"fragmentation.bytes", m.resident - m.heap},
	}
	out := resp.AppendMap(nil, len(fields))
	for _, f := range fields {
		out = resp.AppendBulkString(out, f.name)
		switch v := f.value.(type) {
		case float64:
			out = resp.AppendDouble(out, v)
		case uint64:
			out = resp.AppendInt(out, int64(v)) // a difference may be negative
		case int64:
			out = resp.AppendInt(out, v)
		default:
			out = resp.AppendInt(out, int64(v.(int)))
		}
	}
	c.Reply(out)
}
