package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/certs"
	"diskv/tests/support/bubble"
)

func awaitLogged(t *testing.T, path, want string) {
	t.Helper()
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(path)
		return strings.Contains(string(text), want)
	}, patience, 5*time.Millisecond, "%s has %q", path, want)
}

func TestHangupReopensTheLogFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir, log := t.TempDir(), filepath.Join(t.TempDir(), "log")
		p := start(t, "--dir", dir, "--listen", "127.0.0.1:0", "--log-file", log)
		awaitLogged(t, log, "serving")
		require.NoError(t, os.Rename(log, log+".1"))
		p.hangups.send(t)
		awaitLogged(t, log, "reloaded")

		second := runNow(t, noEnv, "--dir", dir, "--listen", "127.0.0.1:0", "--log-file", log)
		require.Equal(t, cli.ExitFailure, second.status)
		awaitLogged(t, log, "is in use by another process")
		require.Equal(t, cli.ExitOK, p.end())
		require.Empty(t, p.stderr.String())
	})
}

func TestReloadReportsInvalidFiles(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "files")
		require.NoError(t, certs.Generate(dir))
		log := &logFile{path: filepath.Join(dir, "log")}
		defer log.close()
		logger := slog.New(slog.NewTextHandler(log, nil))
		reload(logger, log, certs.In(dir, "member"))
		awaitLogged(t, log.path, "certificate_expires")

		require.NoError(t, os.Rename(dir, dir+".moved"))
		reload(logger, log, certs.In(dir, "member"))
		awaitLogged(t, dir+".moved/log", "the previous log file stays in use")
		awaitLogged(t, dir+".moved/log", "correct the TLS files")
	})
}
