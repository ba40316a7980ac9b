package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/change"
)

// planOf plans a change of a small project. All tests of a changed package count as new.
func planOf(t *testing.T, files ...string) plan {
	t.Helper()
	root := t.TempDir()
	for file, text := range map[string]string{
		"kv/store.go":                 "",
		"kv/testdata/deep/case.go":    "",
		"wal/wal_test.go":             "package p\nfunc TestPlain() {}",
		"wal/disk_test.go":            "//go:build e2e\n\npackage p\nfunc TestDisk() {}",
		"server/server_test.go":       "package p\nfunc TestBubble() {}",
		"server/monitor/page.go":      "",
		"server/monitor/web/page.js":  "",
		"server/monitor/page_test.go": "package p\nconst page = \"../../docs/monitoring.md\"",
		"tests/library/real_test.go":  "//go:build e2e\n\npackage p\nfunc TestReal() {}",
		"tests/compat/go.mod":         "",
		"tests/compat/client_test.go": "package p\nfunc TestOne() {}\nfunc TestTwo() {}",
	} {
		path := filepath.Join(root, file)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	imports := map[string][]string{"server": {"kv", "wal", "server/monitor", "tests/support/bubble"}, "server/monitor": nil, "tests/sim": {"kv"}}
	tests := func(dir string) ([]change.Test, error) { return change.TestsIn(filepath.Join(root, dir)) }
	p, err := newPlan(project{root, imports, tests}, files)
	require.NoError(t, err)
	return p
}

func repeated(p plan) (all []string) {
	for _, r := range p.repeated {
		all = append(all, r.dir+" "+r.tags+" "+change.Pattern(r.tests))
	}
	return all
}

func TestAPageNeedsOnlyTheChecksOfTheSources(t *testing.T) {
	require.Equal(t, plan{linted: map[string][]string{}, whole: map[string][]string{".": always}}, planOf(t, "README.md", "docs/undo.md"))
}

func TestProductCodeReachesItsDependents(t *testing.T) {
	p := planOf(t, "kv/deleted.go", "kv/store.go")
	require.Equal(t, []string{"kv/store.go"}, p.sources)
	require.Equal(t, map[string][]string{".": {"kv"}}, p.linted)
	require.Equal(t, []string{"tests", "tests/mutations", "kv"}, p.whole["."])
	require.Equal(t, []string{"server", "tests/sim"}, p.sampled)

	require.Equal(t, []string{"server"}, planOf(t, "server/monitor/web/page.js").sampled, "an embedded file")
	require.Equal(t, wide, planOf(t, "go.mod").sampled)
}

func TestTestsAndTheirDataReachNoOtherPackage(t *testing.T) {
	p := planOf(t, "kv/testdata/deep/case.go", "wal/wal_test.go")
	require.Equal(t, []string{"kv", "wal"}, p.linted["."])
	require.Empty(t, p.sampled)
}

func TestNewTestsRepeatInEachTierThatDiffers(t *testing.T) {
	p := planOf(t, "server/server_test.go", "wal/wal_test.go")
	require.Equal(t, []string{"server  ^(TestBubble)$", "server e2e ^(TestBubble)$", "wal  ^(TestPlain)$", "wal e2e ^(TestDisk)$"}, repeated(p))
	require.Equal(t, []string{"server"}, p.sampled)
}

func TestTestsThatNeedToolsAreLintedAndNamed(t *testing.T) {
	p := planOf(t, "tests/compat/client_test.go")
	require.Equal(t, map[string][]string{"tests/compat": {"tests/compat"}}, p.linted)
	require.Empty(t, p.repeated)
	require.Equal(t, []string{"make compat"}, p.elsewhere)
}

func TestAnyChangedSourceCompilesAllModules(t *testing.T) {
	for _, file := range []string{"kv/store.go", "deleted/package.go", "go.mod"} {
		require.Equal(t, []string{".", "tests/compat"}, planOf(t, file).compiled, file)
	}
}

func TestAPageRunsTheTestsThatReadIt(t *testing.T) {
	require.Equal(t, []string{"tests", "tests/mutations", "server/monitor"}, planOf(t, "docs/monitoring.md").whole["."])
}

func TestATestNamesAFileInSeveralWays(t *testing.T) {
	for _, source := range []string{`open("../../docs/undo.md")`, `read("docs/undo.md")`, `page("undo.md")`} {
		require.True(t, names(source, "docs/undo.md"), source)
	}
	require.False(t, names(`"refused: see docs/undo.md"`, "docs/undo.md"))
	require.False(t, names(`command("run")`, ".ci/run"))
}

func TestAPackageWithOnlyRealTimeTestsIsNamed(t *testing.T) {
	p := planOf(t, "tests/library/real_test.go")
	require.Equal(t, always, p.whole["."])
	require.Equal(t, []string{"make test-e2e PACKAGES=./tests/library"}, p.elsewhere)
}
