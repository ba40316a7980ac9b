package kube

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/certs"
)

func TestJobUsesTheNewestTokenOfItsAccount(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "account")
	write := func(name, content string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	env := func(name string) (string, bool) {
		return map[string]string{"KUBERNETES_SERVICE_HOST": "::1", "KUBERNETES_SERVICE_PORT": "443"}[name], true
	}
	_, err := InCluster(dir, env)
	require.ErrorContains(t, err, "needs their service account")

	require.NoError(t, certs.Generate(dir))
	write("namespace", "shop\n")
	api, err := InCluster(dir, env)
	require.NoError(t, err)
	require.NotNil(t, api.Client.Transport.(*http.Transport).TLSClientConfig.RootCAs)

	api.Client.Transport = echo{}
	for _, token := range []string{"first", "second"} {
		write("token", token+"\n")
		var got string
		require.NoError(t, api.get(t.Context(), pods, "p", &got))
		require.Equal(t, "https://[::1]:443/api/v1/namespaces/shop/pods/p Bearer "+token, got)
	}
}

// echo answers a request with its URL and its login.
type echo struct{}

func (echo) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	_, err := w.WriteString(`"` + r.URL.String() + " " + r.Header.Get("Authorization") + `"`)
	return w.Result(), err
}

func TestWorkstationNeedsKubectl(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	_, _, err := ThroughKubectl(t.Context(), "", "", io.Discard)
	require.ErrorContains(t, err, "needs kubectl with a context, so run it on your workstation")
}
