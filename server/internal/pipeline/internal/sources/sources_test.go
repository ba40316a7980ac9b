package sources

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/script"
)

var (
	source = []byte("return 1")
	sha    = script.SHA(source)
)

// cluster knows one script, and takes a millisecond for a load.
type cluster struct {
	holds   bool
	silent  bool
	full    bool
	loaded  [][]byte
	flushed time.Time
}

func (c *cluster) Find() Finding {
	found := Finding{Sure: !c.silent, Flushed: c.flushed, Lacking: !c.holds}
	if c.holds {
		found.Source = source
	}
	return found
}

func (c *cluster) Load(source []byte) bool {
	time.Sleep(time.Millisecond)
	c.loaded = append(c.loaded, source)
	return !c.full
}

func TestTheLeastRecentlyUsedScriptGoesFirst(t *testing.T) {
	t.Parallel()
	numbered := func(i int) []byte { return fmt.Appendf(nil, "return %03d", i) }
	for limit, kept := range map[int]int{1 << 20: maxScripts, 5 * len(numbered(0)): 5} {
		c := New(limit)
		for i := range 600 {
			c.Add(numbered(i))
			c.Due(script.SHA(numbered(0)), false)
		}
		require.Contains(t, c.bySHA, script.SHA(numbered(0)))
		require.NotContains(t, c.bySHA, script.SHA(numbered(600-kept)))
		require.Contains(t, c.bySHA, script.SHA(numbered(601-kept)))
	}
}

func TestTheNewestScriptStaysWhateverItsSize(t *testing.T) {
	t.Parallel()
	c, large := New(100), make([]byte, 200)
	c.Add(source)
	c.Add(large)
	require.EqualValues(t, len(large), c.Bytes())
	c.Add(source)
	require.EqualValues(t, len(source), c.Bytes())
}

func TestManyCallersShareAScriptOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, groups := New(100), &cluster{holds: true}
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() { c.Share(sha, false, groups) })
		}
		callers.Wait()
		require.Equal(t, [][]byte{source}, groups.loaded)
		c.Add(source)
		require.False(t, c.Due(sha, false), "each new connection sends it")
		time.Sleep(time.Hour)
		require.False(t, c.Due(sha, false))
		c.Add(source)
		require.True(t, c.Due(sha, false), "it may have been evicted")
	})
}

func TestAScriptIsLoadedAgainOnlyIfAGroupHasDroppedIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, groups := New(100), &cluster{holds: true}
		for range 2 {
			require.True(t, c.Due(sha, false))
			c.Share(sha, false, groups)
			require.False(t, c.Due(sha, false))
			require.Equal(t, [][]byte{source}, groups.loaded)
			c.NoteLoad()
		}
		groups.holds = false
		c.Share(sha, false, groups)
		require.Equal(t, [][]byte{source, source}, groups.loaded)
	})
}

func TestOnlyReadsRememberThatNoGroupHasAScript(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, groups := New(100), &cluster{}
		c.Share(sha, true, groups)
		require.False(t, c.Due(sha, true))
		require.True(t, c.Due(sha, false))
		c.Add(source)
		require.True(t, c.Due(sha, true))
		require.False(t, c.Due("no name of a script", false))
	})
}

func TestASilentGroupLeavesAnUnknownScriptUndecided(t *testing.T) {
	t.Parallel()
	c := New(100)
	require.False(t, c.Share(sha, true, &cluster{silent: true}))
	require.True(t, c.Due(sha, true))
	require.True(t, c.Share(sha, false, &cluster{}))
}

func TestARefusedScriptStaysAtHandAndIsTriedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, groups := New(100), &cluster{holds: true, full: true}
		c.Share(sha, false, groups)
		require.Equal(t, source, c.Unshared(sha))
		require.False(t, c.Due(sha, false))
		time.Sleep(retryAfter)
		groups.full = false
		c.Share(sha, false, groups)
		require.Nil(t, c.Unshared(sha))
	})
}

func TestAFlushSparesTheScriptsThatWereSentDuringIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, sent := New(100), []byte("return 22")
		c.Add(source)
		c.Add(sent)
		time.Sleep(time.Second)
		go c.Share(sha, false, &cluster{holds: true})
		synctest.Wait()
		c.Add(sent)
		c.Forget(time.Millisecond)
		time.Sleep(time.Second)
		require.EqualValues(t, len(sent), c.Bytes())
		require.True(t, c.Due(sha, false), "the flush may have followed its load")
	})
}

func TestAMissedFlushRemovesOnlyTheEarlierScripts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, later := New(100), []byte("return 22")
		c.Add(source)
		groups := &cluster{flushed: time.Now().Add(-time.Millisecond)}
		time.Sleep(time.Second)
		c.Add(later)
		c.Share(sha, false, groups)
		c.Share(script.SHA(later), false, groups)
		require.Equal(t, [][]byte{later}, groups.loaded)
	})
}

func TestAKnownFlushSparesAScriptRightAfterIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, groups := New(100), &cluster{flushed: time.Now()}
		c.Forget(0)
		c.Add(source)
		c.Share(sha, false, groups)
		require.Equal(t, [][]byte{source}, groups.loaded)
	})
}
