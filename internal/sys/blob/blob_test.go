package blob_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/blob"
	"diskv/internal/sys/blob/blobtest"
	"diskv/internal/sys/vfs"
)

func TestDirectory(t *testing.T) {
	s, err := blob.Open(filepath.Join(t.TempDir(), "new"))
	require.NoError(t, err)
	blobtest.Check(t, s, 0, 1, 1<<20, 1<<20+1)
}

func TestPowerCutLeavesWholeObjects(t *testing.T) {
	disk := vfs.NewRecorder()
	s := blob.Dir(disk, "/store")
	require.NoError(t, s.Put(t.Context(), "a/b", strings.NewReader("old")))
	first := disk.Position()
	require.NoError(t, s.Put(t.Context(), "a/b", strings.NewReader("new")))
	for at, m := range vfs.Replay(disk.Recording()) {
		for _, v := range m.Variants(rand.New(rand.NewPCG(1, 1)), 4) {
			s := blob.Dir(m.CrashClone(v), "/store")
			objects, err := s.List(t.Context(), "")
			require.NoError(t, err)
			if at < first && len(objects) == 0 {
				continue
			}
			require.Equal(t, []blob.Object{{Name: "a/b", Size: 3}}, objects)
			got := string(blobtest.Read(t, s, "a/b"))
			require.True(t, got == "new" || got == "old" && at < disk.Position(), "%q at %d, %v", got, at, v)
		}
	}
}

func TestPutRemovesAbandonedUploads(t *testing.T) {
	dir := t.TempDir()
	old, running := filepath.Join(dir, ".uploads/old"), filepath.Join(dir, ".uploads/running")
	require.NoError(t, os.Mkdir(filepath.Dir(old), 0o700))
	require.NoError(t, os.WriteFile(old, nil, 0o600))
	require.NoError(t, os.WriteFile(running, nil, 0o600))
	require.NoError(t, os.Chtimes(old, time.Time{}, time.Unix(1, 0)))
	require.NoError(t, blob.Dir(vfs.OS, dir).Put(t.Context(), "a", strings.NewReader("a")))
	require.NoFileExists(t, old)
	require.FileExists(t, running)
}

func TestLocations(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:1")
	t.Setenv("AWS_CA_BUNDLE", "")
	for location, want := range map[string]string{"dir/": "dir/x", "s3://bucket": "s3://bucket/x", "s3://bucket/a/b/": "s3://bucket/a/b/x"} {
		s, err := blob.Open(location)
		require.NoError(t, err)
		require.Equal(t, want, s.Sub("x").String())
	}
	for _, location := range []string{"", "gs://bucket", "s3://"} {
		_, err := blob.Open(location)
		require.ErrorContains(t, err, "s3://BUCKET/PREFIX")
	}
	for _, location := range []string{"s3://KEY:Sesame@bucket/a", "s3://AKIAIOSFODNN7EXAMPLE:Sesame/b/c@bucket/a", "s3://KEY:Sesame+/b@bucket", "s3://KEY:/Sesame@bucket", "s3://KEY:Sesame@bucket/a@b"} {
		_, err := blob.Open(location)
		require.ErrorContains(t, err, "set AWS_ACCESS_KEY_ID")
		require.NotContains(t, err.Error(), "Sesame")
	}
	for _, location := range []string{"s3://bucket/me@home", "s3://tenant:Bucket/a", "s3://tenant:bucket/me@home", "s3://tenant:Old_backups/me@home"} {
		_, err := blob.Open(location)
		require.NoError(t, err)
	}
	t.Setenv("AWS_ENDPOINT_URL_S3", "localhost:9000")
	_, err := blob.Open("s3://bucket")
	require.ErrorContains(t, err, "set AWS_ENDPOINT_URL")
}
