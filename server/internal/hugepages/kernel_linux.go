package hugepages

import (
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

type linux struct{}

// systemKernel returns nil unless huge pages need a request. With "always" the kernel makes them by itself. And
// "never" is the operator's wish, which MADV_COLLAPSE would ignore.
func systemKernel() kernel {
	mode, _ := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if !strings.Contains(string(mode), "[madvise]") || os.Getpagesize() != smallBytes {
		return nil
	}
	_, _, errno := unix.Syscall(unix.SYS_MADVISE, 0, 0, unix.MADV_COLLAPSE)
	if errno != 0 { // before Linux 6.1
		return nil
	}
	return linux{}
}

func (linux) mappings() []mapping {
	maps, _ := os.ReadFile("/proc/self/maps")
	return anonymous(string(maps))
}

// anonymous returns the writable private memory without a file, from lines like these:
//
//	c000000000-c004000000 rw-p 00000000 00:00 0    [anon: Go: heap]
func anonymous(maps string) (list []mapping) {
	for line := range strings.Lines(maps) {
		var m mapping
		var offset uint64
		_, err := fmt.Sscanf(line, "%x-%x rw-p %x 00:00 0", &m.start, &m.end, &offset)
		if err == nil {
			list = append(list, m)
		}
	}
	return list
}

// absent avoids mincore, for which a hardened unit of systemd may kill the process.
func (linux) absent(address uintptr) int {
	const entryBytes, presentBit = 8, 63
	pages := hugeBytes / smallBytes
	f, err := os.Open("/proc/self/pagemap")
	if err != nil {
		return pages
	}
	defer f.Close()
	var entries [hugeBytes / smallBytes * entryBytes]byte
	_, _ = f.ReadAt(entries[:], int64(address/smallBytes*entryBytes)) // unread entries count as absent
	for entry := range slices.Chunk(entries[:], entryBytes) {
		pages -= int(binary.NativeEndian.Uint64(entry) >> presentBit)
	}
	return pages
}

// collapse never changes the content of memory, so it is safe even if the range has been mapped anew. The kernel refuses
// ranges that GODEBUG=disablethp=1 has marked.
func (linux) collapse(address uintptr) (available bool) {
	_, _, errno := unix.Syscall(unix.SYS_MADVISE, address, hugeBytes, unix.MADV_COLLAPSE)
	return errno != unix.ENOMEM && errno != unix.EBUSY // the second means a full cgroup
}
