package upgrade

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
)

// baseline is the commit from which the older build is made: the previous release. Before
// the first release it is the last commit that changed a format.
const baseline = "3a984e2fa61120007ae1e383eb84cc685d174480"

// root is the directory of the module.
const root = "../.."

// buildBaseline compiles diskvd of the baseline. It skips the test where that cannot run
// beside the present build, and says why.
func buildBaseline(t *testing.T) string {
	t.Helper()
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", baseline+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("the baseline %s is not in this clone, which needs the whole history: %v %s", baseline, err, out)
	}
	dir := t.TempDir()
	archive := filepath.Join(dir, "baseline.tar")
	source := filepath.Join(dir, "source")
	require.NoError(t, os.Mkdir(source, 0o700))
	for _, line := range [][]string{
		{"git", "-C", root, "archive", "--format=tar", "--output=" + archive, baseline},
		{"tar", "-xf", archive, "-C", source},
	} {
		out, err := exec.Command(line[0], line[1:]...).CombinedOutput()
		require.NoError(t, err, "%v: %s", line, out)
	}
	now := goldenBytes(t, root)
	for bytes := range goldenBytes(t, source) {
		if _, same := now[bytes]; !same {
			t.Skipf("a format has changed since the baseline %.12s: %s is expected no more. Nothing is released yet, so the"+
				" two builds need not run together: set baseline in tests/upgrade to the commit of the change", baseline, bytes)
		}
	}
	binary := filepath.Join(dir, "diskvd")
	build := exec.Command("go", "build", "-o", binary, "./cmd/diskvd")
	build.Dir = source
	out, err := build.CombinedOutput()
	require.NoError(t, err, "build the baseline: %s", out)
	return binary
}

var rawString = regexp.MustCompile("`[^`]*`")

// goldenBytes returns the expected bytes of all formats below a directory, each with the name
// of its test file in front. A change of a format changes them, whatever its version says.
func goldenBytes(t *testing.T, dir string) map[string]struct{} {
	t.Helper()
	out := map[string]struct{}{}
	for _, top := range []string{"paxos", "replica", "wal", "snapshot", "kv", "shard", "server"} {
		err := filepath.WalkDir(filepath.Join(dir, top), func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || !strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			name, _ := filepath.Rel(dir, path)
			maps.Copy(out, hexIn(name, string(source)))
			return err
		})
		require.NoError(t, err)
	}
	require.NotEmpty(t, out)
	return out
}

// hexIn returns the raw strings of a Go file that are hex of some length.
func hexIn(name, source string) map[string]struct{} {
	const shortest = 4 // bytes; less is no format
	out := map[string]struct{}{}
	for _, s := range rawString.FindAllString(source, -1) {
		if b, err := golden.Decode(strings.Trim(s, "`")); err == nil && len(b) >= shortest {
			out[fmt.Sprintf("%x in %s", b, name)] = struct{}{}
		}
	}
	return out
}
