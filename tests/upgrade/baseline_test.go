//go:build e2e

package upgrade

import (
	"flag"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/process"
)

// releases has the commits of the earlier releases that the tests run, by their levels. The Makefile names the same commits.
var releases = map[string]string{"0.1": "292a71a", beforePrevious: "c4864200", "0.7": "eb5f0121"}

// beforePrevious is the newest release below the floor.
const beforePrevious = "0.6"

// chosen reports whether the tests use a release. tests/e2e.sh names those of this turn in the variable BASELINES.
func chosen(commit string) bool {
	commits := strings.Fields(os.Getenv("BASELINES"))
	return len(commits) == 0 || slices.Contains(commits, commit)
}

// root is the directory of the module.
const root = "../.."

var buildPresent func() (process.Programs, error)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "6") // the tests mostly wait
	dir, err := os.MkdirTemp("", "programs")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	buildPresent = sync.OnceValues(func() (process.Programs, error) { return process.BuildPrograms(dir) })
	m.Run()
}

// building lets one test at a time build a release.
var building sync.Mutex

// buildRelease builds the programs of a commit into bin/, unless they are there. Without the commit, the test
// fails in CI and is skipped elsewhere.
func buildRelease(t *testing.T, commit string) process.Programs {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	dir, err := filepath.Abs(filepath.Join(root, "bin", "release-"+commit))
	require.NoError(t, err)
	if _, err := os.Stat(dir); err == nil {
		return process.Programs(dir)
	}
	err = exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run()
	if err != nil && os.Getenv("CI") != "true" {
		t.Skip("earlier releases are built from the git history: run git fetch --unshallow, or clone the repository")
	}
	out, err := exec.Command("make", "--no-print-directory", "--silent", "-C", root, "baseline", "BASELINES="+commit).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return process.Programs(dir)
}

// builds has the programs of an earlier release and of this checkout.
type builds struct {
	level        string // of the earlier release
	old, present process.Programs
}

// build returns the programs of an earlier release and of this checkout.
func build(t *testing.T, level string) builds {
	t.Helper()
	old := buildRelease(t, releases[level])
	present, err := buildPresent()
	require.NoError(t, err)
	return builds{level, old, present}
}

// withPrevious returns the builds for the only release that runs beside this one. The test then runs in parallel.
func withPrevious(t *testing.T) builds {
	t.Helper()
	b := build(t, release.Floor.String())
	t.Parallel()
	return b
}

// eachOlderRelease runs a test in parallel for each release before the previous one.
func eachOlderRelease(t *testing.T, test func(*testing.T, builds)) {
	t.Helper()
	t.Parallel()
	for level, commit := range releases {
		if !release.Lacks(level, release.Floor) || !chosen(commit) {
			continue
		}
		t.Run(level, func(t *testing.T) {
			b := build(t, level)
			t.Parallel()
			test(t, b)
		})
	}
}
