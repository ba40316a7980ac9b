package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSourceInAStringDeclaresNoTest(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a_test.go")
	const source = "package a\nconst text = `\nfunc TestQuoted(t *testing.T) {}\nfunc FuzzQuoted(f *testing.F) {}\n`\n" +
		"func TestMain(m *testing.M) {}\nfunc TestOne(t *testing.T) {}\nfunc (r rig) TestMethod() {}\nfunc FuzzTwo(f *testing.F) {}\n"
	require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
	for prefix, want := range map[string]string{"Test": "TestOne", "Fuzz": "FuzzTwo"} {
		names, err := declaredIn(file, prefix)
		require.NoError(t, err)
		require.Equal(t, []string{want}, names)
	}
}
