package monitor

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCatchUp(t *testing.T) {
	require.NoError(t, new(catchUp).check(7, 7), "an idle group")
	require.NoError(t, new(catchUp).check(0, 0), "a new group with an empty log")

	var c catchUp
	require.EqualError(t, c.check(5, 100), "this member is catching up, at slot 5")
	require.Error(t, c.check(90, 200))
	require.Error(t, c.check(199, 300))
	require.NoError(t, c.check(300, 400))
	require.NoError(t, c.check(301, 900), "a later lag")
}
