package sources

import (
	"fmt"
	"testing"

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
		c.Clear()
		require.Nil(t, c.Use(script.SHA(numbered(0))))
	}
}

func TestALargeScriptPushesNoOtherOut(t *testing.T) {
	t.Parallel()
	c, small, large := New(100), []byte("return 1"), make([]byte, 95)
	c.Add(small)
	c.Add(large)
	require.Equal(t, small, c.Use(script.SHA(small)))
	require.Nil(t, c.Use(script.SHA(large)))
}
