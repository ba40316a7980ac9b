package sizing

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMaxClientsFitsFileLimit(t *testing.T) {
	require.EqualValues(t, 10_000, Clients(1<<20, 10_000))
	require.EqualValues(t, 1024-256-64, Clients(1024, 10_000))
	require.EqualValues(t, 64, Clients(256, 10_000), "some, whatever happens")
}

func TestClientsAndValueFilesLeaveDescriptorsToTheLog(t *testing.T) {
	const atStart = 10_000
	for _, files := range []int64{1024, 4096, 10_320, 20_000, 1 << 20} {
		require.Equal(t, Clients(files, atStart), ClientsBeside(files, atStart, atStart))
		used := ClientsBeside(files, atStart, 1<<30) + Crowd + ValueFiles(files, atStart)
		require.LessOrEqual(t, used, files-ownFiles+ownValueFiles)
	}
}
