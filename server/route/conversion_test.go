package route

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShardmastersNeedTheArchiveOfTheGroup(t *testing.T) {
	require.True(t, mayBeOneArchive("s3://bucket/a/", "s3://bucket/a"))
	require.True(t, mayBeOneArchive("/mnt/archive", "/var/backups"))
	require.False(t, mayBeOneArchive("s3://bucket/b", "s3://bucket/a"))
	require.False(t, mayBeOneArchive("/mnt/archive", "s3://bucket/a"))
	require.False(t, mayBeOneArchive("", "/mnt/archive"))
}
