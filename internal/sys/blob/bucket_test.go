package blob_test

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/blob"
	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

// mockBucket returns a store whose requests go to a handler on loopback.
func mockBucket(t *testing.T, handler http.HandlerFunc) blob.Store {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": "http://" + l.Addr().String(), "AWS_ACCESS_KEY_ID": "dummy", "AWS_SECRET_ACCESS_KEY": "dummy",
		"AWS_REGION": "us-east-1", "AWS_SESSION_TOKEN": "", "AWS_CA_BUNDLE": "",
	} {
		t.Setenv(name, value)
	}
	s, err := blob.Open("s3://bucket/a")
	require.NoError(t, err)
	return s
}

func TestErrorsOfS3KeepTheirCause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			status                int
			code, message, advice string
		}{
			{403, "RequestTimeTooSkewed", "too far off", "set the clock"},
			{403, "AccessDenied", "no policy allows kms:Decrypt", "check the KMS key"},
			{403, "AccessDenied", "explicit deny", "check that the credentials are set"},
			{403, "InvalidObjectState", "archived", "restore the object from its storage class"},
			{403, "SignatureDoesNotMatch", "wrong signature", "check AWS_ACCESS_KEY_ID"},
			{403, "QuotaExceeded", "the account is full", ""},
			{301, "PermanentRedirect", "use another endpoint", "set AWS_REGION to eu-west-1"},
			{404, "NoSuchBucket", "none", "127.0.0.1"},
			{404, "NoSuchKey", "none", ""},
		} {
			s := mockBucket(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
				w.WriteHeader(c.status)
				_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", c.code, c.message)
			})
			_, read := s.Get(t.Context(), "b")
			_, list := s.List(t.Context(), "b")
			for _, err := range []error{read, list, s.Put(t.Context(), "b", strings.NewReader("b"))} {
				_, advice, found := strings.Cut(err.Error(), "s3://bucket/a/b: S3 answered "+c.code+": "+c.message)
				require.True(t, found, err)
				require.True(t, strings.HasPrefix(strings.TrimPrefix(advice, ": "), c.advice), err)
				require.Equal(t, c.advice == "", advice == "", err)
				require.Equal(t, c.code == "NoSuchKey", errors.Is(err, fs.ErrNotExist), err)
				require.Equal(t, c.status == 403, errors.Is(err, fs.ErrPermission), err)
			}
		}
	})
}

func TestPageOfAProxyBecomesOneLine(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := mockBucket(t, func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "blocked\r\n\x1b[2Jby policy", http.StatusBadRequest)
		})
		_, err := s.Get(t.Context(), "b")
		require.EqualError(t, err, "read s3://bucket/a/b: S3 answered 400 Bad Request: blocked [2Jby policy")
	})
}

func TestFirstTakesOneRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			page := "<IsTruncated>true</IsTruncated><NextContinuationToken>more</NextContinuationToken>"
			n, _ := strconv.Atoi(r.FormValue("max-keys"))
			for i := range n {
				page += fmt.Sprintf("<Contents><Key>%s%d</Key></Contents>", r.FormValue("prefix"), i)
			}
			_, _ = fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", page)
		})
		names, err := s.First(t.Context(), "dir", 2)
		require.NoError(t, err)
		require.Equal(t, []string{"dir/0", "dir/1"}, names)
		require.EqualValues(t, 1, requests.Load())
	})
}

func TestVariablesOfAnEnvFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		signed := make(chan string, 1)
		mockBucket(t, func(_ http.ResponseWriter, r *http.Request) { signed <- r.Header.Get("Authorization") })
		for _, name := range []string{"AWS_ENDPOINT_URL_S3", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"} {
			t.Setenv(name, `"`+os.Getenv(name)+"\"\r")
		}
		s, err := blob.Open("s3://bucket")
		require.NoError(t, err)
		require.NoError(t, s.Put(t.Context(), "b", strings.NewReader("b")))
		require.Regexp(t, `Credential=dummy/\d+/us-east-1/`, <-signed)
	})
}
