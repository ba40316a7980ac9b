//go:build e2e && linux

package main

import (
	"debug/elf"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/process"
)

func TestStartDirectlyAndThroughTheLoader(t *testing.T) {
	program, err := process.Binary()
	require.NoError(t, err)
	file, err := elf.Open(program)
	require.NoError(t, err)
	defer file.Close()
	starts := [][]string{{program}}
	if section := file.Section(".interp"); section != nil { // a build without cgo has no loader
		name, err := section.Data()
		require.NoError(t, err)
		loader := strings.TrimRight(string(name), "\x00")
		starts = append(starts, []string{loader, program}, []string{loader, "--library-path", filepath.Dir(loader), program})
	}
	for _, start := range starts {
		out, err := exec.Command(start[0], append(start[1:], "version")...).CombinedOutput()
		require.NoError(t, err, "%s: %s", start, out)
		require.Equal(t, "diskvd "+release.Version+"\n", string(out))
	}
}
