package monitor

import (
	"testing"
	"time"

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

func TestSettle(t *testing.T) {
	var c catchUp
	require.NoError(t, c.settle(0, 0, false), "without a period")
	require.EqualError(t, c.settle(29*time.Second, 30*time.Second, false), "this member started less than 30s ago")
	require.NoError(t, c.settle(30*time.Second, 30*time.Second, false))
	require.NoError(t, c.settle(time.Second, 30*time.Second, true))
	require.NoError(t, c.settle(2*time.Second, 30*time.Second, false), "after the leadership has moved on")
}
