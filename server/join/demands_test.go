package join

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir/archive"
)

func TestJoinerWithoutTheMountWritesNothing(t *testing.T) {
	location := filepath.Join(t.TempDir(), "archive")
	err := new(joiner).checkArchive(t.Context(), location, archive.ID{Group: 1, Cluster: 7})
	require.ErrorContains(t, err, "mount the shared directory")
	require.NoDirExists(t, location)
}

func TestNobodyJoinsAGroupBelowTheFloor(t *testing.T) {
	for _, old := range []demands{{}, {"level": "6"}} {
		require.ErrorIs(t, new(joiner).checkDemands(t.Context(), nil, old), errOldGroup)
	}
}
