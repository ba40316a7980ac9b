package compat

import (
	"context"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/tests/support/process"
)

// newPages starts a group of three members and opens the status page of each.
func newPages(t *testing.T) (*process.Group, []*page) {
	t.Helper()
	g := process.StartGroup(t, process.Options{Size: 3, Args: []string{"--election-timeout=3s", "--slow-sync=0"}}) // a browser starts beside it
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

// Every page shows the whole group and draws its charts. After a kill, the leader's
// page shows the time of its last answer, and the others name the next step. Everything
// returns to normal when the member is back.
func TestStatusPageFollowsTheGroup(t *testing.T) {
	g, pages := newPages(t)
	load(t, g.Public)
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	for _, p := range pages {
		p.awaitText("#summary", "The group survives the loss of one member.")
		p.await("document.title === 'Healthy · diskv'")
		p.awaitText("#groups", "3 of 3 vote, can lose 1")
		p.awaitText("#groups", "leader")
		require.Equal(t, "3", p.eval("document.querySelectorAll('.member').length"))
		for _, m := range g.Members {
			require.Contains(t, p.text("#groups"), m.Addr)
		}
		require.Equal(t, "13", p.eval("document.querySelectorAll('#charts figure').length"))
		p.awaitText("#legend", "Member 2")
		p.await("document.querySelectorAll('#charts figure:last-child :is(.m0, .m1, .m2):is(path)').length === 3")
		p.await("[...document.querySelectorAll('#charts figure:last-child path:not(.at)')].every(p => p.getAttribute('d').length > 20)")
		p.eval(`document.querySelector('button[value="all"]').click()`)
		p.await("[...document.querySelectorAll('#charts path:not(.at)')].every(p => p.getAttribute('d').length > 20)")
		p.await("[...document.querySelectorAll('#charts .empty')].every(e => e.textContent === '')")
		p.awaitText("#largest", "string")
		p.awaitText("#groups", "resident")
		p.awaitText("#clients", "Hosts, users and names are hidden")
		p.eval(fmt.Sprintf("document.querySelectorAll('.member')[%d].click()", leader.Index))
		p.awaitText("#details", leader.Dir)
		p.await(`/append\s+[0-9,]+\s+\d+\s+\d+\s+[0-9.]+ [µm]?s/.test(document.querySelector('#details').innerText)`)
		p.eval(`document.querySelector('button[value="6h"]').click()`)
		p.await(`/^(\d[02468]:00)+$/.test(document.querySelector('.axis').textContent)`)
		p.requireFit()
		p.requireQuiet()
	}

	p := pages[leader.Index]
	leader.Kill()
	p.awaitText("#fresh", "stale")
	p.awaitText("#gone", "has not answered since")
	require.Contains(t, p.text("#groups"), leader.Addr, "the last data stays visible")
	p.shoot("stale")
	for _, other := range pages {
		if other != p {
			other.awaitText("#state", "At risk")
			other.awaitText("#findings", fmt.Sprintf("Member %d is down", leader.Index))
			other.awaitText("#findings", "Start diskvd at "+leader.Addr)
			other.awaitText("#findings", fmt.Sprintf("member replace %d", leader.Index))
			other.awaitText("#events", "was elected leader")
			other.requireQuiet()
		}
	}

	require.NoError(t, leader.Start())
	p.awaitText("#fresh", "live")
	p.await("document.querySelector('#gone').hidden")
	for _, p := range pages {
		p.awaitText("#state", "Healthy")
	}
}

// requireFit requires that no window needs a horizontal scroll bar, and no table on a usual phone.
func (p *page) requireFit() {
	p.b.t.Helper()
	for _, width := range []int{320, 390, 1100} {
		p.resize(width)
		p.await("document.documentElement.scrollWidth <= innerWidth")
		p.await("innerWidth < 390 || [...document.querySelectorAll('.scroll')].every(e => e.scrollWidth <= e.clientWidth)")
	}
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
	for _, p := range pages {
		p.awaitText("#summary", "The group cannot serve requests.")
		p.awaitText("#findings", "Members 1 and 2 of the group lost their disks")
		p.awaitText("#findings", "diskvlog survivor "+g.Members[0].Dir)
		p.awaitText("#groups", "disk lost")
		p.await("document.title === 'Unavailable · diskv'")
		p.requireFit()
	}
}

// The page escapes text from outside. The directory name appears in the warning
// about a full disk, and a key in the slow log.
func TestStatusPageShowsTextAsText(t *testing.T) {
	const evil = `<b onclick=alert(1)>&amp;'"`
	g := process.StartGroup(t, process.Options{
		Dir: filepath.Join(t.TempDir(), evil), Size: 1, Args: []string{"--min-free-bytes", "4611686018427387904"},
	})
	for _, command := range [][]string{
		{"ACL", "SETUSER", "ada", "on", ">sesame", "+@all"}, {"CONFIG", "SET", "slowlog-log-slower-than", "0"}, {"GET", evil},
	} {
		_, err := g.Members[0].Do(command...)
		require.NoError(t, err)
	}
	p := startBrowser(t).open("http://" + g.Members[0].HTTP + "/")
	p.awaitText("#findings", evil)
	p.awaitText("#findings", "is low on disk space")
	p.awaitText("#state", "Writes refused")
	p.awaitText("#slow", "get")
	require.NotContains(t, p.text("#slow"), "onclick")
	p.logIn()
	p.awaitText("#slow", "<b onclick=alert(1)>&amp;")
	require.Equal(t, "0", p.eval("document.querySelectorAll('[onclick]').length"))
	p.requireQuiet()
}

func TestStatusPageShowsTheNamesOfKeysAsText(t *testing.T) {
	const evil = "<b onclick=alert(1)>&amp;"
	g := process.StartGroup(t, process.Options{Size: 1})
	for _, command := range [][]string{{"ACL", "SETUSER", "ada", "on", ">sesame", "+@all"}, {"SET", evil + strings.Repeat("k", 500), "v"}} {
		_, err := g.Members[0].Do(command...)
		require.NoError(t, err)
	}
	p := startBrowser(t).open("http://" + g.Members[0].HTTP + "/")
	p.awaitText("#largest", "Names of keys are hidden")
	require.Equal(t, "0", p.eval("document.querySelectorAll('#largest table').length"))
	p.logIn()
	p.awaitText("#largest", evil)
	require.Equal(t, "0", p.eval("document.querySelectorAll('[onclick]').length"))
	p.requireFit()
	p.requireQuiet()
}

// The browser has another zone than the page.
func TestStatusPageShowsBackupsDeletionsAndUndos(t *testing.T) {
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	m := process.StartGroup(t, process.Options{Size: 1}).Members[0]
	ctl := func(args ...string) {
		_, err := programs.Run(patiently(t), "diskvctl --timeout 1m --addr "+m.Addr, args...)
		require.NoError(t, err)
	}
	for _, command := range [][]string{{"MSET", "a", "1", "b", "2"}, {"FLUSHALL"}} {
		_, err := m.Do(command...)
		require.NoError(t, err)
	}
	p := startBrowser(t).open("http://" + m.HTTP + "/")
	p.call("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Kolkata"}, nil)
	p.awaitText("#backups", "No continuous backup")
	p.awaitText("#events", "It removed 2 keys.")
	require.Equal(t, "2026-01-02 23:04:05 UTC", p.eval("moment(Date.UTC(2026, 0, 2, 23, 4, 5))"))
	require.NotContains(t, p.text("main"), "chosen slot")
	p.eval("document.querySelector('summary').click()")
	p.awaitText("#consensus", "chosen slot")
	p.requireFit()
	p.resize(390)
	p.shoot("mass-deletion-narrow")

	ctl("undo", "--from", "diskv://"+m.Addr, "--since", "1h", "--kind", "deletion", "--yes")
	p.awaitText("#events", "A client began an undo")
	ctl("option", "set", "archive", filepath.Join(filepath.Dir(m.Dir), "archive"))
	p.awaitText("#backups", "The archive is on.")
	p.awaitText("#backups", "Backups are not encrypted.")
	p.requireQuiet()
}

// logIn adds the credentials of the user ada to all later requests.
func (p *page) logIn() {
	p.b.t.Helper()
	p.call("Network.enable", nil, nil)
	header := "Basic " + base64.StdEncoding.EncodeToString([]byte("ada:sesame"))
	p.call("Network.setExtraHTTPHeaders", map[string]any{"headers": map[string]string{"Authorization": header}}, nil)
}

// The pages of a group and of a shardmaster both show all groups, and a migration that
// waits for its source.
func TestStatusPagesOfACluster(t *testing.T) {
	c := process.StartCluster(t, process.Options{Shardmasters: 1, Groups: 2, Size: 1, Args: []string{"--slow-sync=0"}})
	require.NoError(t, c.JoinAll(patiently(t)))
	b := startBrowser(t)
	pages := []*page{b.open("http://" + c.Groups[0].Members[0].HTTP + "/"), b.open("http://" + c.Shardmasters.Members[0].HTTP + "/")}
	for _, p := range pages {
		p.awaitText("#state", "Not replicated")
		p.awaitText("#group-1", "8,192 shards")
		p.awaitText("#group-2", "8,192 shards")
		for _, m := range c.Members() {
			p.awaitText("#groups", m.Addr)
		}
	}
	c.Group(2).Kill()
	_, err := c.Masters.Leave(patiently(t), 2)
	require.NoError(t, err)
	for _, p := range pages {
		p.awaitText("#summary", "Requests for the keys of group 2 fail.")
		p.awaitText("#tasks", "0 of 8,192 shards")
		p.awaitText("#tasks", "Blocked: group 2 is unavailable")
		p.requireFit()
	}
	pages[0].shoot("migration-blocked")
	require.NoError(t, c.Group(2).Start())
	for _, p := range pages {
		p.awaitText("#group-1", "16,384 shards")
		p.await("!document.querySelector('#group-2, .task')")
		p.requireQuiet()
	}
}

func TestStatusPageAnswersTheQuestionsOnCall(t *testing.T) {
	const evil = "<b/onclick=alert(1)>&amp;"
	g := process.StartGroup(t, process.Options{Size: 1})
	m := g.Members[0]
	_, err := m.Do("ACL", "SETUSER", "ada", "on", ">sesame", "+@all")
	require.NoError(t, err)
	c, err := process.Dial(m.Addr)
	require.NoError(t, err)
	var busy sync.WaitGroup
	t.Cleanup(busy.Wait)
	busy.Go(func() {
		defer c.Close()
		_, _ = c.Do("CLIENT", "SETNAME", "importer"+evil)
		for i := 0; t.Context().Err() == nil; i++ {
			_, _ = c.Do("RPUSH", "queue:"+evil+strings.Repeat("k", 200), "job")
			_, _ = c.Do("SET", fmt.Sprint("user:", i, ":cart"), strings.Repeat("v", 500))
			time.Sleep(5 * time.Millisecond)
		}
	})
	p := startBrowser(t).open("http://" + m.HTTP + "/")
	p.awaitText("#oncall", "a password and +client|list and +scan")
	p.logIn()
	for i, text := range []string{"user:<id>:cart", "never", "importer" + evil, "queue:" + evil} {
		p.awaitText(fmt.Sprintf("#oncall > :nth-child(%d)", i+1), text)
	}
	require.Equal(t, "0", p.eval("document.querySelectorAll('[onclick]').length"))
	p.requireFit()
	for _, width := range []int{390, 1280} {
		p.resize(width)
		p.shoot(fmt.Sprint("oncall-", width))
	}
	p.requireQuiet()
}
