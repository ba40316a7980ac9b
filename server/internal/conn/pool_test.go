package conn

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMaxClientsFitsFileLimit(t *testing.T) {
	require.EqualValues(t, 10_000, clientsWithin(1<<20, 10_000))
	require.EqualValues(t, 1024-256-64, clientsWithin(1024, 10_000))
	require.EqualValues(t, 64, clientsWithin(256, 10_000), "some, whatever happens")
}
