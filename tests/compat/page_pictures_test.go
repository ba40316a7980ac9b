package compat

import (
	"crypto/rand"
	"fmt"
	"sync"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// A cluster under load passes through six states, for a person who judges the page. It has
// enough data that a migration and a recovery take some seconds.
func TestPicturesOfTheStatusPage(t *testing.T) {
	if *shots == "" {
		t.Skip("needs -page.shots")
	}
	c := process.StartCluster(t, process.Options{Shardmasters: 3, Groups: 2, Args: []string{"--election-timeout=2s", "--slow-sync=0"}})
	require.NoError(t, c.JoinAll(patiently(t)))
	store, value := process.Client(t, c.Addrs()), make([]byte, 256<<10)
	for i := range 700 {
		_, _ = rand.Read(value)
		_, err := store.Append(patiently(t), fmt.Sprint("image:", i), value)
		require.NoError(t, err)
	}
	load(t, c.Addrs())
	members := c.Group(1).Members
	_, err := members[0].Do("ACL", "SETUSER", "ada", "on", ">sesame", "+@all")
	require.NoError(t, err)
	p := startBrowser(t).open("http://" + members[0].HTTP + "/")
	p.logIn()
	shoot := func(name, selector, text string) {
		p.awaitText(selector, text)
		p.shoot(name)
	}
	const halfway = "document.querySelector('progress').value > 0.2"
	shoot("1-healthy", "#state", "Healthy")

	members[2].Kill()
	shoot("2-member-down", "#state", "At risk")

	require.NoError(t, members[2].Start())
	require.NoError(t, c.Group(1).Ready(patiently(t)))
	config, err := c.Masters.Leave(patiently(t), 2)
	require.NoError(t, err)
	p.await(halfway)
	shoot("5-migration", "#state", "Migrating")
	require.NoError(t, c.Settled(patiently(t), config))

	require.NoError(t, members[2].LoseDisk())
	require.NoError(t, members[2].Start())
	p.awaitText("#findings", "lost its disk")
	p.await(halfway)
	p.shoot("3-disk-lost")
	p.awaitText("#state", "Healthy")

	var disk syscall.Statfs_t
	require.NoError(t, syscall.Statfs(members[0].Dir, &disk))
	for _, m := range members {
		m.Kill()
		require.NoError(t, m.Start("--min-free-bytes", fmt.Sprint(64*int64(disk.Bavail)*disk.Bsize))) // leaves no room for a RESERVE
	}
	p.awaitText("#findings", "0, 1 and 2")
	shoot("6-disk-full", "#state", "Writes refused")

	c.Group(1).Kill()
	require.NoError(t, members[1].LoseDisk())
	require.NoError(t, members[2].LoseDisk())
	require.NoError(t, c.Group(1).Start())
	shoot("4-two-disks-lost", "#findings", "--force-new-group")
	p.dark(true)
	p.resize(390)
	p.shoot("narrow-dark")
}

// The same for a move from Redis, whose copy is slow enough for a picture.
func TestPicturesOfAMove(t *testing.T) {
	if *shots == "" {
		t.Skip("needs -page.shots")
	}
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	group := process.StartGroup(t, process.Options{})
	source := redis8.configure(t, "", "save \"\"\nrepl-diskless-sync-delay 0\nrdb-key-save-delay 200\n")
	mustDo(t, connectTo(t, source.addr), "EVAL", "for i = 1, 30000 do redis.call('SET', 'user:' .. i, redis.sha1hex(i)) end", "0")
	startShop(t, "orders", redis.NewClient(&redis.Options{Addr: source.addr}))
	migrate := func(args ...string) {
		out, err := programs.RunWith(patiently(t), []string{"DISKV_ADDR=" + group.Public[0]}, "diskvctl migrate", args...)
		assert.NoError(t, err, out)
	}
	p := startBrowser(t).open("http://" + group.Members[0].HTTP + "/")
	var start sync.WaitGroup
	start.Go(func() { migrate("start", "redis://"+source.addr) })
	p.await("document.querySelector('progress')?.value > 0.2")
	p.shoot("move-1-copying")
	start.Wait()
	p.awaitText("#group-1", "move: following")
	p.shoot("move-2-following")
	migrate("switch")
	p.awaitText("#group-1", "replica "+source.addr)
	p.shoot("move-3-switched")
}
