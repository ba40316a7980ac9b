package memguard

import (
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"diskv/internal/bytesize"
	"diskv/internal/sys/cgroup"
	"diskv/internal/sys/memneed"
	"diskv/internal/sys/pod"
)

// scope is the machine, or a cgroup with a limit around this process.
type scope struct {
	dir   string // of the cgroup; empty for the machine
	limit int64
}

// watch measures the budget of this process. All amounts are bytes.
type watch struct {
	root     fs.FS
	scopes   []scope // none on a system without /proc
	members  []member
	hasSwap  bool
	forecast memneed.Forecast
}

func newWatch(root fs.FS) *watch {
	w := &watch{root: root}
	total, _ := kibibytes(root, "proc/meminfo", "MemTotal:")
	if _, ok := kibibytes(root, "proc/meminfo", "MemAvailable:"); !ok {
		return w
	}
	swap, _ := kibibytes(root, "proc/meminfo", "SwapTotal:")
	w.hasSwap = swap > 0
	w.scopes = []scope{{limit: total}}
	for _, dir := range cgroup.Dirs(root, "self") {
		if limit := cgroup.Limit(root, dir); limit < total {
			w.scopes = append(w.scopes, scope{dir, limit})
		}
	}
	w.findMembers()
	return w
}

func (w *watch) findMembers() { w.members = findMembers(w.root) }

// measurement describes a scope.
type measurement struct {
	own    int64 // of this process
	budget int64 // the most that it may have
	scope  scope
	member string // the process id of a member in the scope, if there is one
	doomed bool   // the process fills the scope all by itself, so the kernel is about to kill it
}

// leastBudget is the memory of a tool with a tiny state. Any command takes that much, so a refusal would save nothing.
const leastBudget = 16 << 20

func (m measurement) overBudget() bool { return m.own > max(m.budget, leastBudget) }

// short reports whether the tool must stop. Other programs than members are no reason: their load may pass.
func (m measurement) short() bool { return m.overBudget() && (m.member != "" || m.doomed) }

// pause returns the time until the next measurement. It is longer while the budget is far away.
func (m measurement) pause() time.Duration {
	const bytesPerInterval, mostIntervals = 32 << 20, 20
	return interval * time.Duration(min(max((m.budget-m.own)/bytesPerInterval, 1), mostIntervals))
}

// measure returns a scope that is short, or else the tightest one.
func (w *watch) measure() measurement {
	own := anonymous(w.root, "self")
	w.forecast.Observe(own)
	tightest := measurement{own: own, budget: math.MaxInt64}
	for _, s := range w.scopes {
		m := w.measureScope(s, own)
		if m.short() {
			return m
		}
		if m.budget < tightest.budget {
			tightest = m
		}
	}
	return tightest
}

// measureScope divides the memory of a scope that other processes leave.
//
// The members get their claims, but at most half. Otherwise an empty one with a high limit would shut out every tool.
// If it does grow, the next measurement finds less for the tool.
func (w *watch) measureScope(s scope, own int64) measurement {
	const leastFree = 8 << 20
	m := measurement{own: own, scope: s, doomed: !w.hasSwap && own > s.limit-leastFree}
	var claims int64
	for _, other := range w.members {
		if s.dir != "" && !slices.Contains(other.cgroups, s.dir) {
			continue
		}
		if has := anonymous(w.root, other.pid); has > 0 { // else it has ended
			claims += other.claim(has)
			m.member = other.pid
		}
	}
	available := max(w.free(s)+own, 0)
	// The code of other programs must stay in the page cache, and the tool grows between two measurements. A tool that is
	// alone can harm nobody, so it may use nearly all.
	others := max(s.limit-available, 0)
	margin := min(max(24<<20, s.limit/64), available/4, others+4<<20)
	m.budget = available - margin - min(claims, available/2)
	m.budget -= m.budget % (1 << 20) // each change of Go's limit stops all goroutines
	return m
}

func (w *watch) free(s scope) int64 {
	if s.dir != "" {
		return s.limit - cgroup.Used(w.root, s.dir)
	}
	free, _ := kibibytes(w.root, "proc/meminfo", "MemAvailable:")
	return free
}

// refusal returns the error for a measurement that is short.
func (w *watch) refusal(m measurement) error {
	need := "more than " + bytesize.Format(m.own)
	if peak, ok := w.forecast.Peak(); ok {
		need = "about " + bytesize.Format(peak/4*5) // with the collector's share
	}
	where, remedy := "this machine", "on a machine with more free memory"
	if m.scope.dir != "" {
		where = "its cgroup or container"
	}
	if m.member != "" {
		where += " beside the member with process id " + m.member
		remedy = "on a machine or in a container without a member"
	}
	return fmt.Errorf("not enough memory: this command needs %s, but can have only %s in %s; it has not finished, so run it again %s, or add --%s",
		need, bytesize.Format(m.budget), where, remedy, overrideFlag)
}

// refuseInPod returns an error if the tool runs beside a member whose address is that of a pod.
func (w *watch) refuseInPod(address, command string) error {
	p, ok := pod.At(address)
	if !ok || len(w.members) == 0 {
		return nil
	}
	return fmt.Errorf("this command shares the memory limit of the member in %s, and could get it killed: run it in a job of its own, with %s -- %s ARGUMENTS",
		p.Name, p.Command("run"), command)
}

// anonymous returns the memory of a process that is not backed by files, or 0 if the process is gone.
func anonymous(root fs.FS, pid string) int64 {
	bytes, _ := kibibytes(root, "proc/"+pid+"/status", "RssAnon:")
	return bytes
}

// kibibytes returns a figure of /proc in bytes.
func kibibytes(root fs.FS, file, name string) (bytes int64, ok bool) {
	n, ok := cgroup.Number(root, file, name)
	return n << 10, ok
}
