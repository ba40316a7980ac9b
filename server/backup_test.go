package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Each backup keeps an old state in memory.
func TestConcurrentBackupsAreLimited(t *testing.T) {
	t.Parallel()
	g := steadyGroup(t, 1)
	last := g.dialLeader()
	require.Equal(t, "OK", last.do("SET k v"))
	var c *conn
	for range 4 {
		c = g.dial(0)
		require.Contains(t, c.do("DISKV.BACKUP BEGIN"), ".snap")
	}
	require.Contains(t, last.do("DISKV.BACKUP BEGIN"), "too many backups")
	for chunk := []byte{0}; len(chunk) > 0; {
		v, err := c.Do("DISKV.BACKUP", "READ")
		require.NoError(t, err)
		chunk = v.Str
	}
	require.Contains(t, last.do("DISKV.BACKUP BEGIN"), ".snap")
}
