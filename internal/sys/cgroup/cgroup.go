// Package cgroup reads the memory limits and the memory use of Linux's control groups, in both versions.
//
// Each function gets the root of the file system. A system has only some of the files, so a missing one is no error.
package cgroup

import (
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Dirs returns the directories that may show the cgroup of a process and its parents. pid may be "self".
func Dirs(root fs.FS, pid string) []string {
	dirs := dirsIn(root, pid, slices.Concat(usualMounts, listedMounts(root)))
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// UsualDirs is [Dirs] for this process, without mounts at unusual paths.
func UsualDirs(root fs.FS) []string { return dirsIn(root, "self", usualMounts) }

// Limit returns the bytes above which a cgroup is killed or throttled, or else the largest number. In version 1 that
// includes the limits of parents that a container cannot see.
func Limit(root fs.FS, dir string) int64 {
	return min(HardLimit(root, dir), limit(root, dir+"/memory.high", ""), limit(root, dir+"/memory.stat", "hierarchical_memory_limit "))
}

// HardLimit returns the cgroup's own limit above which the kernel kills a process, or else the largest number.
func HardLimit(root fs.FS, dir string) int64 {
	return min(limit(root, dir+"/memory.max", ""), limit(root, dir+"/memory.limit_in_bytes", ""))
}

func limit(root fs.FS, file, prefix string) int64 {
	if n, ok := Number(root, file, prefix); ok && n > 0 {
		return n
	}
	return math.MaxInt64
}

// unreclaimable has the lines of memory.stat that count toward [Used], first for version 1 and then for version 2.
var unreclaimable = [][]string{{"total_rss ", "total_shmem "}, {"anon ", "shmem ", "kernel_stack ", "pagetables ", "sock ", "slab_unreclaimable "}}

// Used returns the bytes of a cgroup and its children that the kernel cannot take back, unlike the page cache.
func Used(root fs.FS, dir string) (bytes int64) {
	text, _ := fs.ReadFile(root, dir+"/memory.stat")
	for _, version := range unreclaimable {
		if _, ok := numberIn(text, version[0]); !ok {
			continue
		}
		for _, prefix := range version {
			n, _ := numberIn(text, prefix)
			bytes += n
		}
	}
	return bytes
}

// Number returns the number after a prefix in some line of a file, such as memory.stat or /proc/meminfo.
func Number(root fs.FS, file, prefix string) (n int64, ok bool) {
	text, _ := fs.ReadFile(root, file)
	return numberIn(text, prefix)
}

func numberIn(text []byte, prefix string) (n int64, ok bool) {
	for line := range strings.Lines(string(text)) {
		rest, found := strings.CutPrefix(line, prefix)
		if !found {
			continue
		}
		number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		if n, err := strconv.ParseInt(number, 10, 64); err == nil {
			return n, true
		}
	}
	return 0, false
}

// mount is a directory that shows a cgroup with memory limits, and those below it.
type mount struct {
	dir, cgroup string
	version     int
}

var usualMounts = []mount{{"/sys/fs/cgroup/memory", "/", 1}, {"/sys/fs/cgroup", "/", 2}}

// listedMounts returns the mounts that the kernel lists.
func listedMounts(root fs.FS) (all []mount) {
	text, _ := fs.ReadFile(root, "proc/self/mountinfo")
	for line := range strings.Lines(string(text)) { // id parent device root directory ... - type source options
		before, after, _ := strings.Cut(line, " - ")
		own, system := strings.Fields(before), strings.Fields(after)
		switch {
		case len(own) < 5 || len(system) < 3:
		case system[0] == "cgroup" && listsMemory(system[2]):
			all = append(all, mount{own[4], own[3], 1})
		case system[0] == "cgroup2":
			all = append(all, mount{own[4], own[3], 2})
		}
	}
	return all
}

func listsMemory(controllers string) bool { return strings.Contains(","+controllers+",", ",memory,") }

// dirsIn returns the directories in which some mounts would show the cgroup of a process and its parents.
func dirsIn(root fs.FS, pid string, mounts []mount) (dirs []string) {
	text, _ := fs.ReadFile(root, "proc/"+pid+"/cgroup")
	for line := range strings.Lines(string(text)) { // number:controllers:path
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		for _, m := range mounts {
			if m.version == 1 && listsMemory(fields[1]) || m.version == 2 && fields[1] == "" {
				dirs = append(dirs, m.dirsOf(fields[2])...)
			}
		}
	}
	return dirs
}

// dirsOf returns the directories of a cgroup and its parents, without the leading slash.
func (m mount) dirsOf(cgroup string) (dirs []string) {
	below, shown := strings.CutPrefix(cgroup+"/", strings.TrimSuffix(m.cgroup, "/")+"/")
	if !shown {
		return nil
	}
	for at := path.Clean("/" + below); ; at = path.Dir(at) {
		dirs = append(dirs, path.Join(".", m.dir, at))
		if at == "/" {
			return dirs
		}
	}
}
