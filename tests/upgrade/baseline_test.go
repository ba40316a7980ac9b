package upgrade

import (
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/process"
)

// The baseline is the previous release. The Makefile names the same commit for apidiff.
const (
	baseline      = "292a71a"
	baselineLevel = "0.1"
)

// root is the directory of the module.
const root = "../.."

var buildPresent func() (process.Programs, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "programs")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	buildPresent = sync.OnceValues(func() (process.Programs, error) { return process.BuildPrograms(dir) })
	m.Run()
}

// buildBaseline builds the programs of the baseline into bin/, unless they are there.
var buildBaseline = sync.OnceValues(func() (string, error) {
	out, err := exec.Command("make", "--no-print-directory", "--silent", "-C", root, "baseline", "BASELINE="+baseline).CombinedOutput()
	return string(out), err
})

// builds returns the programs of the baseline and of this checkout.
func builds(t *testing.T) (old, present process.Programs) {
	t.Helper()
	process.SkipIfShort(t)
	out, err := buildBaseline()
	require.NoError(t, err, out)
	dir, err := filepath.Abs(filepath.Join(root, "bin", "release-"+baseline))
	require.NoError(t, err)
	present, err = buildPresent()
	require.NoError(t, err)
	return process.Programs(dir), present
}
