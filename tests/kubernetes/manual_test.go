//go:build packages

// Package kubernetes follows docs/kubernetes.md on three real kubelets. `make test-kubernetes` runs it.
//
// The scripts in rig/ start the cluster in private namespaces, and run these tests beside its API server. Each test
// has a Kubernetes namespace with one group. It takes its commands from the manual while a client writes, and
// looks for every acknowledged write afterwards. The test that drains and loses nodes runs first, and alone.
//
// A whole run fails if the manual has a block of commands that no test has run.
// After a run, tests/kubernetes/rig/up.sh bash gives a shell with kubectl and helm on a new cluster.
//
// The cluster has no storage driver, so only the claim of a volume grows. Nothing enforces a NetworkPolicy or reads a ServiceMonitor,
// and helm template with kubectl apply --prune stands in for Argo CD. SIGKILL leaves empty cgroups and a temporary directory, named diskv-k8s-*.
package kubernetes

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// block is a run of indented lines in the manual.
type block struct {
	commands string
	followed bool
}

// manual has the blocks of docs/kubernetes.md, by their headings.
type manual struct {
	mu       sync.Mutex
	sections map[string][]block
}

var page manual

func (m *manual) parse(text string) {
	m.sections = make(map[string][]block)
	for _, section := range regexp.MustCompile(`\n#+ `).Split(text, -1) {
		heading, _, _ := strings.Cut(section, "\n")
		for _, commands := range regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, -1) {
			m.sections[heading] = append(m.sections[heading], block{commands: commands})
		}
	}
}

// follow marks a block as followed, and returns its commands. The first block of a section has the number 1.
func (m *manual) follow(heading string, number int) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	blocks := m.sections[heading]
	if number > len(blocks) {
		return "", fmt.Errorf("docs/kubernetes.md has no block %d under %q", number, heading)
	}
	blocks[number-1].followed = true
	return blocks[number-1].commands, nil
}

func (m *manual) unfollowed() (commands string) {
	for _, blocks := range m.sections {
		for _, b := range blocks {
			if !b.followed {
				commands += b.commands
			}
		}
	}
	return commands
}

func TestMain(m *testing.M) {
	text, err := os.ReadFile(os.Getenv("REPOSITORY") + "/docs/kubernetes.md")
	if err != nil {
		fmt.Println("these tests need the cluster of make test-kubernetes:", err)
		os.Exit(2)
	}
	page.parse(string(text))
	status := m.Run()
	whole := flag.Lookup("test.run").Value.String() == ""
	if left := page.unfollowed(); status == 0 && whole && left != "" {
		fmt.Print("FAIL: no test has run these commands of docs/kubernetes.md:\n", left)
		status = 1
	}
	os.Exit(status)
}
