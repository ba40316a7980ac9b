package host

import (
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ReleaseProgram takes the code and the constants of the program out of [Resident]. The pages that it uses again return from the page cache.
//
// A start touches pages all over the program, and Linux maps each with many around it. Those would take several MiB of a small
// member's limit, although nothing uses them. Where the system does not list the mappings, all pages stay.
func ReleaseProgram() {
	program, err := os.Executable()
	if err != nil || mayBeRelocated() {
		return
	}
	smaps, _ := os.ReadFile("/proc/self/smaps")
	for _, m := range unchangedMappings(string(smaps), program) {
		pages := unsafe.Slice((*byte)(unsafe.Add(nil, m.start)), m.end-m.start)
		_ = unix.Madvise(pages, unix.MADV_DONTNEED) // locked pages stay
	}
}

// mayBeRelocated reports whether the loader may have changed read-only pages of the program. Some sandboxes do not show that in smaps.
func mayBeRelocated() bool {
	build, ok := debug.ReadBuildInfo()
	return !ok || !slices.Contains(build.Settings, debug.BuildSetting{Key: "-buildmode", Value: "exe"})
}

// mapping is a range of addresses.
type mapping struct{ start, end uintptr }

// unchangedMappings returns the read-only mappings of a file that have no private page, such as one with a debugger's breakpoint.
func unchangedMappings(smaps, file string) []mapping {
	var unchanged []mapping
	var current mapping
	var equalsFile bool
	for line := range strings.Lines(smaps) {
		fields := strings.Fields(line)
		switch {
		case len(fields) < 2:
		case !strings.HasSuffix(fields[0], ":"): // the first line of a mapping
			_, err := fmt.Sscanf(fields[0], "%x-%x", &current.start, &current.end)
			equalsFile = err == nil && strings.HasSuffix(line, " "+file+"\n") && !strings.Contains(fields[1], "w")
		case fields[0] == "Anonymous:", fields[0] == "Swap:":
			equalsFile = equalsFile && fields[1] == "0"
		case fields[0] == "VmFlags:" && equalsFile: // the last one
			unchanged = append(unchanged, current)
		}
	}
	return unchanged
}
