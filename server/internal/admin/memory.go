package admin

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"diskv/internal/host"
	"diskv/internal/resp"
	"diskv/kv"
)

// memoryCommands implement MEMORY.
var memoryCommands = container(&kv.Spec{Name: "memory", Arity: -2, Group: "server", Since: "4.0.0", Complexity: "O(1)",
	Summary: "Describes what memory is used for."}, nil,
	Subcommand{Name: "doctor", Arity: 2, Since: "4.0.0", Summary: "Says in words what is wrong with the memory.", Run: caughtUp(briefly, (*Service).memoryDoctor), Usage: []string{
		"DOCTOR", "    Return memory problems reports."}},
	Subcommand{Name: "malloc-stats", Arity: 2, Since: "4.0.0", Summary: "Describes the allocator, which is that of Go.", Run: (*Service).memoryMallocStats, Usage: []string{
		"MALLOC-STATS", "    Return internal statistics report from the memory allocator."}},
	Subcommand{Name: "purge", Arity: 2, Since: "4.0.0", Summary: "Gives memory that is not used back to the system.", Run: (*Service).memoryPurge, Usage: []string{
		"PURGE", "    Attempt to purge dirty pages for reclamation by the allocator."}},
	Subcommand{Name: "stats", Arity: 2, Since: "4.0.0", Summary: "Describes what memory is used for in numbers.", Run: caughtUp(briefly, (*Service).memoryStats), Usage: []string{
		"STATS", "    Return information about the memory usage of the server."}},
	Subcommand{Name: "usage", Arity: -3, Since: "4.0.0", Summary: "Returns what memory a key takes.", Usage: []string{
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
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	out := memory{heap: m.HeapAlloc, runtime: m.Sys - m.HeapReleased, resident: host.Resident()}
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

// memoryStats implements MEMORY STATS. It returns the fields of Redis that have a
// meaning in diskv.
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
	fields := []struct {
		name  string
		value int64
	}{
		{"peak.allocated", int64(m.peak)},
		{"total.allocated", int64(m.heap)},
		{"keys.count", int64(st.Keys)},
		{"keys.bytes-per-key", perKey},
		{"dataset.bytes", st.Data},
		{"allocator.allocated", int64(m.heap)},
		{"allocator.active", int64(m.runtime)},
		{"allocator.resident", int64(m.resident)},
	}
	out := resp.AppendMap(nil, len(fields))
	for _, f := range fields {
		out = resp.AppendBulkString(out, f.name)
		out = resp.AppendInt(out, f.value)
	}
	c.Reply(out)
}
