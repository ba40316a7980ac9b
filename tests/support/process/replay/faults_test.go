package replay

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAPermitOnAFullDiskExcusesALoss(t *testing.T) {
	const (
		permitted = `msg="this member has lost its disk" because="it gives up its outdated data, because the disk has no room for a second copy"` + "\n"
		damaged   = `msg="this member has lost its disk" because="wrong checksum"` + "\n"
		told      = `msg="this member has lost its disk: it gets everything back from the others"` + "\n"
	)
	require.False(t, losesDisk("msg=serving\n", false))
	require.False(t, losesDisk(permitted+told, true))
	require.True(t, losesDisk(permitted+told, false))
	require.True(t, losesDisk(told, true))
	require.True(t, losesDisk(permitted+damaged, true))
}
