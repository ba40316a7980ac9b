package sources

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/script"
)

func TestTheLeastRecentlyUsedScriptGoesFirst(t *testing.T) {
	t.Parallel()
	numbered := func(i int) []byte { return fmt.Appendf(nil, "return %03d", i) }
	for limit, kept := range map[int]int{1 << 20: maxScripts, 5 * len(numbered(0)): 5} {
		c := New(limit)
		for i := range 600 {
			c.Add(numbered(i))
			require.Equal(t, numbered(0), c.Use(script.SHA(numbered(0))))
		}
		require.Nil(t, c.Use(script.SHA(numbered(600-kept))))
		require.NotNil(t, c.Use(script.SHA(numbered(601-kept))))
		c.Forget(0)
		require.Nil(t, c.Use(script.SHA(numbered(0))))
	}
}

func TestTheNewestScriptStaysWhateverItsSize(t *testing.T) {
	t.Parallel()
	c, small, large := New(100), []byte("return 1"), make([]byte, 200)
	c.Add(small)
	c.Add(large)
	require.Equal(t, large, c.Use(script.SHA(large)))
	require.EqualValues(t, len(large), c.Bytes())
	c.Add(small)
	require.EqualValues(t, len(small), c.Bytes())
}

func TestAFlushSparesTheScriptsThatWereSentDuringIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, used, sent := New(100), []byte("return 1"), []byte("return 2")
		c.Add(used)
		c.Add(sent)
		time.Sleep(time.Second)
		c.Use(script.SHA(used))
		c.Add(sent)
		c.Forget(time.Millisecond)
		require.Nil(t, c.Use(script.SHA(used)))
		require.Equal(t, sent, c.Use(script.SHA(sent)))
	})
}
