package memguard

import (
	"io/fs"
	"strconv"
	"strings"

	"diskv/internal/sys/cgroup"
	"diskv/internal/sys/input"
)

// member is a running diskvd.
type member struct {
	pid       string
	cgroups   []string // the directories of its cgroup and of the parents
	maxMemory int64
	guessed   bool // its command line lacks --max-memory
}

// claim returns the memory to reserve for a member, beyond what it has. The default limit is nine tenths of the machine, also
// for a shardmaster or an idle member. So such a process may only double. If it does grow, its claim grows too.
func (m *member) claim(has int64) int64 {
	const leastGrowth = 64 << 20
	rest := max(m.maxMemory-has, 0)
	if m.guessed {
		return min(rest, max(has, leastGrowth))
	}
	return rest
}

// findMembers returns the members among the visible processes.
func findMembers(root fs.FS) (all []member) {
	processes, _ := fs.ReadDir(root, "proc")
	for _, p := range processes {
		if _, err := strconv.Atoi(p.Name()); err != nil {
			continue
		}
		name, _ := fs.ReadFile(root, "proc/"+p.Name()+"/comm")
		if !strings.HasPrefix(string(name), "diskvd") {
			continue
		}
		m := member{pid: p.Name(), cgroups: cgroup.Dirs(root, p.Name())}
		m.maxMemory, m.guessed = m.readMaxMemory(root)
		all = append(all, m)
	}
	return all
}

// readMaxMemory returns the member's --max-memory, or else the default of that flag. The setting may also be in the member's
// environment or configuration file, which a tool leaves alone: they hold secrets.
func (m *member) readMaxMemory(root fs.FS) (_ int64, guessed bool) {
	line, _ := fs.ReadFile(root, "proc/"+m.pid+"/cmdline")
	args := strings.FieldsFunc(string(line), func(r rune) bool { return r == 0 || r == '=' })
	for i := 1; i < len(args); i++ {
		if args[i-1] != "--max-memory" {
			continue
		}
		if bytes, err := input.Size(args[i]); err == nil && bytes > 0 {
			return bytes, false
		}
	}
	limit, _ := kibibytes(root, "proc/meminfo", "MemTotal:")
	for _, dir := range m.cgroups {
		limit = min(limit, cgroup.Limit(root, dir))
	}
	return limit / 10 * 9, true
}
