package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// mark names a kind of event. The tests find all marks in the source, and require that
// each of them happens. A mark that needs several groups begins with "cluster: ". One
// about the clients of all members begins with "members: ", and light runs must set it.
// Runs with a source must set those that begin with "source: ", and short runs about changes
// of members those that begin with "changes: ". The same holds for "leases: ", "scripts: " and "proxy: ".
type mark string

// marks counts the events of runs.
type marks map[mark]int

func (w *world) mark(m mark) { w.marks[m]++ }

func (m marks) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(m)) {
		fmt.Fprintf(&b, "%9d %s\n", m[name], name)
	}
	return b.String()
}
