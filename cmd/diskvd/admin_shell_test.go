package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/certs"
)

func TestRehearsalStartsInAnAdminShell(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "tls")
	require.NoError(t, certs.Generate(dir))
	files := certs.In(dir, "member")
	vars := map[string]string{"DISKV_TLS_CA_FILE": files.CA}
	check := func(flags ...string) outcome {
		return runNow(t, envOf(vars), append(flags, "--check", "--dir", t.TempDir())...)
	}
	require.Contains(t, check().stdout, "TLS needs both", "a member's own environment")

	vars["DISKV_ADDR"] = "10.0.0.1:7379"
	got := check()
	require.Equal(t, cli.ExitOK, got.status, got.stdout)
	require.Contains(t, got.stdout, "this member runs without TLS")
	require.Contains(t, check("--tls-cert-file", files.Cert).stdout, "TLS needs both")
	require.NotContains(t, check("--tls-cert-file", files.Cert, "--tls-key-file", files.Key).stdout, "without TLS")
}
