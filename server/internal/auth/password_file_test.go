package auth

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPasswordFileThatHangsDelaysOneCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fileReading
		require.Equal(t, []string{"old"}, f.get(func() []string { return []string{"old"} }))

		thaw := make(chan struct{})
		hung := func() []string {
			<-thaw
			return []string{"new"}
		}
		begun := time.Now()
		for range 3 {
			require.Equal(t, []string{"old"}, f.get(hung))
		}
		require.Equal(t, readPatience, time.Since(begun))

		close(thaw)
		synctest.Wait()
		require.Equal(t, []string{"new"}, f.get(hung))
	})
}
