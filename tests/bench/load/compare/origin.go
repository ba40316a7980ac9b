package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// origin says when, of which code and where a part was measured.
type origin struct {
	Date    string  `json:"date"`
	Commit  string  `json:"commit,omitempty"` // the last one that has changed the programs
	Go      string  `json:"go,omitempty"`     // the compiler of diskv and etcd
	Peer    string  `json:"peer,omitempty"`   // the other system and its version
	Machine machine `json:"machine,omitzero"`
}

// programFiles selects the sources of the programs, for git. A run changes only other files. So a
// part that is repeated after a commit of the results is still of the same commit.
var programFiles = []string{"--", ":/", ":(top,exclude)docs", ":(top,exclude)tests", ":(top,exclude,glob)*.md"}

// thisOrigin returns the origin of a run below a directory, without a peer.
func thisOrigin(ctx context.Context, dir string) (o origin, err error) {
	o.Date = time.Now().UTC().Format(time.DateOnly)
	if o.Machine, err = thisMachine(dir); err != nil {
		return o, err
	}
	o.Commit, _ = output(ctx, "", append([]string{"git", "log", "-1", "--format=%h", "--abbrev=8"}, programFiles...)...) // a tree without git has none
	if changes, _ := output(ctx, "", append([]string{"git", "status", "--porcelain", "-uno"}, programFiles...)...); changes != "" {
		o.Commit += "-dirty"
	}
	o.Go, err = output(ctx, "", "go", "env", "GOVERSION")
	return o, err
}

// partOrigin is the origin of the figures of a part.
type partOrigin struct {
	origin
	part string
}

// origins returns the origins of the measured parts, with those of the page for operators first.
func (n *numbers) origins() (all []partOrigin) {
	byPart := make(map[string][]origin)
	for name, r := range map[string]*results{"valkey": n.Valkey, "etcd": n.Etcd, "cold": n.Cold} {
		if r != nil {
			byPart[name] = []origin{r.origin}
		}
	}
	if n.Latency != nil {
		byPart["latency"] = []origin{n.Latency.origin}
	}
	if n.PerKey != nil {
		byPart["memory"] = []origin{n.PerKey.origin}
	}
	if n.Zones != nil {
		byPart["zones"] = []origin{n.Zones.origin}
	}
	for _, row := range bulkRows {
		if r := n.Bulk[row.name]; r != nil {
			byPart[row.part] = append(byPart[row.part], r.origin)
		}
	}
	for _, p := range allParts {
		for _, o := range byPart[p.name] {
			all = append(all, partOrigin{o, p.name})
		}
	}
	return all
}

// mainOrigin returns the origin that the pages name at their top. A table of another commit names its own.
func (n *numbers) mainOrigin() origin { return append(n.origins(), partOrigin{})[0].origin }

// staleParts returns the parts of the page for operators whose figures are not of a commit.
func (n *numbers) staleParts(commit string) (names []string) {
	for _, o := range n.origins() {
		if o.Commit != commit && (part{name: o.part}).isIn("operators") {
			names = append(names, o.part)
		}
	}
	return slices.Compact(names)
}

// otherCommit returns a remark for figures that are not of the commit of mainOrigin.
func (n *numbers) otherCommit(commit string) string {
	if commit == n.mainOrigin().Commit {
		return ""
	}
	return " (of commit " + commit + ")"
}

// machines describes the machine of the parts. If they differ, it names the parts of each.
func (n *numbers) machines() string {
	var texts []string
	parts := make(map[string][]string)
	for _, o := range n.origins() {
		m := o.Machine
		if m == (machine{}) {
			continue
		}
		text := fmt.Sprintf("%d cores (%s), %s GiB, Linux %s, %s", m.Cores, m.Processor, rounded(float64(m.Memory)/(1<<30)), m.Kernel, m.FileSystem)
		if parts[text] == nil {
			texts = append(texts, text)
		}
		parts[text] = append(parts[text], o.part)
	}
	for i := 0; i < len(texts) && len(texts) > 1; i++ {
		texts[i] += " for " + strings.Join(slices.Compact(parts[texts[i]]), ", ")
	}
	return strings.Join(texts, "; ")
}
