package certs

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFilesAsEditorsSaveThem(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "tls")
	require.NoError(t, Generate(dir))
	files := In(dir, "member")
	want, err := files.Load()
	require.NoError(t, err)
	edit := func(path string, change func(string) string) {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, []byte(change(string(content))), 0o600))
	}
	for _, path := range []string{files.Cert, files.Key, files.CA} {
		edit(path, func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n  ") })
	}
	got, err := files.Load()
	require.NoError(t, err)
	require.Equal(t, want.Certificates[0].Certificate, got.Certificates[0].Certificate)
	require.True(t, want.RootCAs.Equal(got.RootCAs))

	edit(files.CA, func(s string) string { return s + s[:100] })
	var log strings.Builder
	_, err = files.Follow(slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	require.Contains(t, log.String(), "PEM block 2 is damaged")

	edit(files.Key, func(s string) string { return s[:100] })
	_, err = files.Load()
	require.ErrorContains(t, err, "--tls-key-file "+files.Key+": PEM block 1 is damaged")
}
