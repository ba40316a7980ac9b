package blob_test

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// The bucket, the agent and the instance metadata are all the same mock.
func TestFailedSourceOfCredentialsIsNamed(t *testing.T) {
	const agent = "AWS_CONTAINER_CREDENTIALS_FULL_URI=MOCK/agent"
	for _, c := range []struct {
		name, env, want string
		requests        int64
	}{
		{"agent works", agent + "/good", "their policy", 1},
		{"agent fails", agent, "AWS_CONTAINER_CREDENTIALS_FULL_URI: 500 Internal Server Error", 0},
		{"token is missing", agent + " AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=DIR/token", "token file", 0},
		{"half a key", "AWS_ACCESS_KEY_ID=dummy", "only half of a key", 0},
		{"metadata fails", "AWS_EC2_METADATA_DISABLED=false", "instance metadata: 500 Internal Server Error", 1},
		{"malformed profile", "AWS_SHARED_CREDENTIALS_FILE=DIR/malformed", "the AWS profile: key-value delimiter not found)", 1},
	} {
		bubble.Run(t, c.name, func(t *testing.T) {
			var requests atomic.Int64
			s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == "/agent/good":
					_, _ = fmt.Fprint(w, `{"AccessKeyID": "dummy", "SecretAccessKey": "dummy"}`)
				case strings.HasPrefix(r.URL.Path, "/bucket"):
					requests.Add(1)
					http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
				default:
					w.WriteHeader(http.StatusInternalServerError)
				}
			})
			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "malformed"), []byte("[default]\naws_secret_access_key private\n"), 0o600))
			places := strings.NewReplacer("MOCK", os.Getenv("AWS_ENDPOINT_URL_S3"), "DIR", dir)
			for _, pair := range os.Environ() {
				if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
					t.Setenv(name, "")
				}
			}
			for pair := range strings.FieldsSeq("HOME=DIR AWS_EC2_METADATA_SERVICE_ENDPOINT=MOCK AWS_EC2_METADATA_DISABLED=true " + c.env) {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, places.Replace(value))
			}
			_, err := s.Get(t.Context(), "b")
			require.ErrorContains(t, err, c.want)
			require.NotErrorIs(t, err, fs.ErrNotExist)
			require.Equal(t, c.requests, requests.Load())
		})
	}
}
