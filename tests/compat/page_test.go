package compat

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/tests/process"
)

// newPages starts a group of three members and opens the status page of each.
func newPages(t *testing.T) (*process.Group, []*page) {
	t.Helper()
	g := process.StartGroup(t, process.Options{Size: 3, Args: []string{"--election-timeout=3s"}}) // a browser starts beside it
	b := startBrowser(t)
	var pages []*page
	for _, m := range g.Members {
		pages = append(pages, b.open("http://"+m.HTTP+"/"))
	}
	for _, p := range pages {
		p.awaitText("#fresh", "live")
	}
	return g, pages
}

// load writes and reads until the test ends.
func load(t *testing.T, addrs []string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	c, err := client.Open(patiently(t), addrs...)
	require.NoError(t, err)
	var busy sync.WaitGroup
	for i := range 2 {
		busy.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				_, _ = c.Append(ctx, fmt.Sprintf("key-%d-%d", i, n%100), []byte("x"))
				_, _, _ = c.Get(ctx, "key-0-0")
			}
		})
	}
	t.Cleanup(func() {
		stop()
		busy.Wait()
		c.Close()
	})
}

// The page shows the members and draws its charts. After a kill, the leader's
// page shows the time of its last answer, and another member leads. Everything
// returns to normal when the member is back.
func TestStatusPageFollowsTheGroup(t *testing.T) {
	g, pages := newPages(t)
	load(t, g.Public)
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	p := pages[leader.Index]
	p.awaitText("#what", "leader")
	p.awaitText("#outlook", "Healthy. 3 of 3 members vote")
	require.Equal(t, "3", p.eval("document.querySelectorAll('#members tbody tr').length"))
	for _, m := range g.Members {
		require.Contains(t, p.text("#members"), m.Addr)
	}
	require.Equal(t, "6", p.eval("document.querySelectorAll('#charts figure').length"))
	p.await("[...document.querySelectorAll('#charts figure')].every(f => f.querySelector('path.two').getAttribute('d').length > 20)")
	p.await("[...document.querySelectorAll('#charts .empty')].every(e => e.textContent === '')")
	require.Regexp(t, `append\s+[0-9,]+\s+0\s+0\s+[0-9.]+ (µs|ms)`, p.text("#commands"))
	require.Equal(t, fmt.Sprintf("group 1, member %d · leader · diskv", leader.Index), p.eval("document.title"))
	other := pages[(leader.Index+1)%3]
	other.awaitText("#outlook", fmt.Sprintf("Member %d leads, at %s", leader.Index, leader.Addr))
	for _, p := range pages {
		for _, width := range []int{320, 390, 1100} {
			p.resize(width)
			p.await("document.documentElement.scrollWidth <= innerWidth")
		}
		p.requireQuiet()
	}
	p.shoot("leader-light")
	p.dark(true)
	p.shoot("leader-dark")
	p.resize(390)
	p.shoot("leader-narrow-dark")
	p.dark(false)
	p.shoot("leader-narrow-light")
	p.resize(1100)
	other.shoot("follower-light")

	leader.Kill()
	p.awaitText("#fresh", "stale")
	p.awaitText("#gone", "has not answered since")
	require.Contains(t, p.text("#members"), leader.Addr, "the last data stays visible")
	p.shoot("stale-light")
	next, err := g.Leader(patiently(t))
	require.NoError(t, err)
	require.NotEqual(t, leader.Index, next.Index)
	after := pages[next.Index]
	after.awaitText("#what", "leader")
	after.awaitText("#outlook", "At risk. 2 of 3 members vote")
	after.awaitText("#outlook", fmt.Sprintf("Member %d has been unreachable", leader.Index))
	after.shoot("at-risk-light")
	after.dark(true)
	after.shoot("at-risk-dark")
	after.requireQuiet()

	require.NoError(t, leader.Start())
	p.awaitText("#fresh", "live")
	require.Equal(t, "true", p.eval("document.querySelector('#gone').hidden"))
	after.awaitText("#outlook", "Healthy. 3 of 3 members vote")
}

// Two of three members have lost their disks, so no majority can readmit them.
func TestStatusPageOfAGroupThatHasStopped(t *testing.T) {
	g, pages := newPages(t)
	for _, m := range g.Members[1:] {
		m.Kill()
		require.NoError(t, m.LoseDisk())
	}
	for _, m := range g.Members[1:] {
		require.NoError(t, m.Start())
	}
	pages[0].awaitText("#outlook", "Unavailable. The group cannot serve requests.")
	pages[0].awaitText("#outlook", "members 1 and 2 lost their disks")
	pages[1].awaitText("#outlook", "members 1 and 2 lost their disks")
	pages[1].awaitText("#members", "recovering")
	require.Contains(t, pages[0].eval("document.title"), "stopped")
	pages[0].shoot("stopped-light")
	pages[1].shoot("recovering-light")
}

// The page escapes text from outside. The directory name appears in the warning
// about a full disk.
func TestStatusPageShowsTextAsText(t *testing.T) {
	const evil = `<b onclick=alert(1)>&amp;'"`
	g := process.StartGroup(t, process.Options{
		Dir: filepath.Join(t.TempDir(), evil), Size: 1, Args: []string{"--min-free-bytes", "4611686018427387904"},
	})
	p := startBrowser(t).open("http://" + g.Members[0].HTTP + "/")
	p.awaitText("#problems", evil)
	p.awaitText("#problems", "is nearly full")
	require.Equal(t, "0", p.eval("document.querySelectorAll('#problems b').length"))
	require.Contains(t, p.text("#outlook"), "Not replicated. A single node")
	p.requireQuiet()
	p.shoot("low-disk-light")
}

// A group's page shows its shards and migrations. A shardmaster's page shows
// all groups.
func TestStatusPagesOfACluster(t *testing.T) {
	c := startCluster(t)
	b := startBrowser(t)
	group, master := b.open("http://"+c.Groups[0].Members[0].HTTP+"/"), b.open("http://"+c.Shardmasters.Members[0].HTTP+"/")
	group.awaitText("#shards", "This group serves 8,192 shards of 16,384.")
	group.awaitText("#groups", c.Groups[1].Public[0])
	master.awaitText("#who", "shardmaster 0")
	master.awaitText("#groups", "8,192")
	master.awaitText("#groups", c.Groups[0].Public[2])
	_, err := c.Masters.Leave(patiently(t), 2)
	require.NoError(t, err)
	group.awaitText("#shards", "This group serves 16,384 shards of 16,384.")
	master.await("document.querySelectorAll('#groups tbody tr').length === 1")
	for name, p := range map[string]*page{"group-light": group, "shardmaster-light": master} {
		p.resize(390)
		p.await("document.documentElement.scrollWidth <= innerWidth")
		p.resize(1100)
		p.requireQuiet()
		p.shoot(name)
	}
}
