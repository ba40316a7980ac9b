package host

import (
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestALockIsSeenWhileOthersComeAndGo(t *testing.T) {
	dir, files := t.TempDir(), make([]*os.File, 140) // more than a page of /proc/locks
	for i := range files {
		f, err := os.CreateTemp(dir, "")
		require.NoError(t, err)
		t.Cleanup(func() { _ = f.Close() })
		require.NoError(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
		files[i] = f
	}
	held, passing := files[:130], files[130:]
	var others sync.WaitGroup
	t.Cleanup(others.Wait)
	others.Go(func() {
		for how := unix.LOCK_UN; t.Context().Err() == nil; how ^= unix.LOCK_UN | unix.LOCK_EX {
			for _, f := range passing {
				assert.NoError(t, unix.Flock(int(f.Fd()), how))
			}
		}
	})
	for range 10 {
		for _, f := range held {
			require.True(t, Locked(f.Name()))
		}
	}
	require.NoError(t, held[0].Close())
	require.False(t, Locked(held[0].Name()))
}
