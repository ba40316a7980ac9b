package compat

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir/archive"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/blob/blobtest"
	"diskv/internal/sys/certs"
	"diskv/shard"
	"diskv/shard/mark"
	"diskv/tests/support/process"
)

// s3Server is a MinIO with TLS and the bucket "backups".
type s3Server struct {
	*process.Child
	dir, addr string
}

// startS3 also points the AWS environment to the server, for the test and its processes.
func startS3(t *testing.T) *s3Server {
	t.Helper()
	addrs, err := process.FreePorts(1)
	require.NoError(t, err)
	s := &s3Server{dir: t.TempDir(), addr: addrs[0]}
	require.NoError(t, os.MkdirAll(s.dir+"/data/backups", 0o700))
	require.NoError(t, certs.Generate(s.dir+"/tls", "127.0.0.1"))
	tls := certs.In(s.dir+"/tls", "member")
	require.NoError(t, os.Link(tls.Cert, s.dir+"/tls/public.crt"))
	require.NoError(t, os.Link(tls.Key, s.dir+"/tls/private.key"))
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": "https://" + s.addr, "AWS_CA_BUNDLE": tls.CA,
		"AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "test-secret",
		"AWS_ENDPOINT_URL_S3": "", "AWS_SESSION_TOKEN": "", "AWS_REGION": "", "AWS_DEFAULT_REGION": "",
	} {
		t.Setenv(name, value)
	}
	s.start(t)
	t.Cleanup(func() { s.Kill() })
	return s
}

func (s *s3Server) start(t *testing.T) {
	t.Helper()
	cmd := exec.Command("minio", "server", "--quiet", "--address", s.addr, "--certs-dir", s.dir+"/tls", s.dir+"/data")
	// It opens no second port for its console, and does not look for a newer release.
	cmd.Env = []string{"HOME=" + s.dir, "MINIO_ROOT_USER=tester", "MINIO_ROOT_PASSWORD=test-secret", "MINIO_BROWSER=off", "MINIO_UPDATE=off"}
	var err error
	s.Child, err = process.Spawn(cmd, s.dir+"/log")
	require.NoError(t, err, "make compat installs MinIO")
	require.NoError(t, process.Await(t.Context(), "the S3 server answers", func() error {
		_, err := openStore(t, "s3://backups").List(t.Context(), "none")
		return errors.Join(s.Err(), err)
	}))
}

func openStore(t *testing.T, location string) blob.Store {
	t.Helper()
	store, err := blob.Open(location)
	require.NoError(t, err)
	return store
}

func TestS3(t *testing.T) {
	server := startS3(t)
	program := filepath.Join(t.TempDir(), "diskvctl")
	out, err := exec.Command("go", "-C", "../..", "build", "-o", program, "./cmd/diskvctl").CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Run("store", func(t *testing.T) { checkS3Store(t) })
	t.Run("group", func(t *testing.T) { server.checkGroup(t, ctlProgram(program)) })
	t.Run("cluster", func(t *testing.T) { checkClusterInS3(t, ctlProgram(program)) })
}

func checkS3Store(t *testing.T) {
	t.Helper()
	const part = 15 << 20
	blobtest.Check(t, openStore(t, "s3://backups/a prefix/below"), 0, 1, part, part+1)

	many := openStore(t, "s3://backups/many")
	for i := range 1001 { // two pages of a listing
		require.NoError(t, many.Put(t.Context(), strconv.Itoa(i), strings.NewReader("")))
	}
	objects, err := many.List(t.Context(), "")
	require.NoError(t, err)
	require.Len(t, objects, 1001)

	_, err = openStore(t, "s3://missing").Get(t.Context(), "a")
	require.ErrorContains(t, err, "has no such bucket: create it")
	require.NotErrorIs(t, err, fs.ErrNotExist, "a wrong bucket is no empty archive")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	require.ErrorContains(t, openStore(t, "s3://backups").Put(t.Context(), "a", strings.NewReader("a")), "check AWS_ACCESS_KEY_ID")
}

// ctlProgram is the path of diskvctl.
type ctlProgram string

func (p ctlProgram) run(t *testing.T, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(patiently(t), string(p), append(args, "--timeout=1m")...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// restore replaces the data of a stopped group, and starts it.
func (p ctlProgram) restore(t *testing.T, g *process.Group, args ...string) {
	t.Helper()
	for _, m := range g.Members {
		p.run(t, append([]string{"restore", "--dir", m.Dir, "--index", strconv.Itoa(m.Index)}, args...)...)
	}
	require.NoError(t, g.Start())
}

// appliedSlot returns a slot at or after all acknowledged writes.
func appliedSlot(t *testing.T, g *process.Group) (slot uint64) {
	t.Helper()
	for _, m := range g.Members {
		applied, err := m.Number("slot_applied")
		require.NoError(t, err)
		slot = max(slot, applied)
	}
	return slot
}

// checkGroup restores a backup, and an archive whose server was down for a while.
func (s *s3Server) checkGroup(t *testing.T, ctl ctlProgram) {
	t.Helper()
	const single, continuous = "s3://backups/single", "s3://backups/continuous"
	g := process.StartGroup(t, process.Options{Size: 1, Args: []string{"--archive", continuous}})
	c := process.Client(t, g.Public)
	require.NoError(t, c.Put(patiently(t), "key", []byte(single)))
	ctl.run(t, "backup", "--addr", g.Public[0], "--to", single)
	s.Kill()
	require.NoError(t, c.Put(patiently(t), "key", []byte(continuous)))
	s.start(t)
	slot := appliedSlot(t, g)
	require.Eventually(t, func() bool {
		h, err := archive.Find(t.Context(), continuous)
		return err == nil && uint64(h.End().Slot) >= slot
	}, patience, 100*time.Millisecond)

	for _, location := range []string{continuous, single} {
		g.Kill()
		ctl.run(t, "backup", "verify", location)
		ctl.restore(t, g, "--from", location)
		require.NoError(t, g.Ready(patiently(t)))
		value, _, err := process.Client(t, g.Public).Get(patiently(t), "key")
		require.NoError(t, err)
		require.Equal(t, location, string(value))
	}
}

// checkClusterInS3 kills a cluster whose shards never rest, and restores it in place.
func checkClusterInS3(t *testing.T, ctl ctlProgram) {
	t.Helper()
	const location, keys = "s3://backups/cluster", 16
	c := process.StartCluster(t, process.Options{Shardmasters: 3, Groups: 2, Args: []string{steady, "--archive", location}})
	require.NoError(t, c.JoinAll(patiently(t)))
	client := process.Client(t, c.Addrs())
	var written atomic.Int64
	var load sync.WaitGroup
	defer load.Wait()
	ctx, stop := context.WithCancel(patiently(t))
	defer stop()
	load.Go(func() {
		for ; ; written.Add(1) {
			if _, err := client.Append(ctx, fmt.Sprint(written.Load()%keys), []byte("x")); err != nil {
				return
			}
		}
	})
	load.Go(func() {
		for to := shard.GroupID(1); ctx.Err() == nil; to = 3 - to {
			if config, err := c.Masters.Move(ctx, shard.Range{First: 4000, Last: 12000}, to); err == nil {
				_ = c.Settled(ctx, config)
			}
		}
	})
	require.Eventually(t, func() bool { return written.Load() > keys }, patience, 10*time.Millisecond)
	least := written.Load()
	slots := []uint64{0, appliedSlot(t, c.Groups[0]), appliedSlot(t, c.Groups[1])}
	var m archive.Mark
	require.Eventually(t, func() bool {
		found, err := archive.FindCluster(ctx, location)
		if err == nil {
			m, _, err = found.Choose(ctx, 0, time.Time{})
		}
		return err == nil && len(m) == len(slots) && !slices.ContainsFunc(m, func(p mark.Position) bool { return p.Slot < slots[p.ID] })
	}, patience, 100*time.Millisecond)
	process.Kill(c.Members()...)
	stop()
	load.Wait()

	ctl.run(t, "backup", "list", location)
	for id, g := range c.All() {
		ctl.restore(t, g, "--from", fmt.Sprintf("%s/shardmaster-0-%016x", location, m[0].Incarnation),
			"--at", m.Number().Time().Format(time.RFC3339Nano), "--group", strconv.Itoa(id), "--addresses=same")
	}
	for _, g := range c.All() {
		require.NoError(t, g.Ready(patiently(t)))
	}
	config, err := c.Masters.Leave(patiently(t), 1)
	require.NoError(t, err)
	require.NoError(t, c.Settled(patiently(t), config))
	client = process.Client(t, c.Groups[1].Public)
	for i := range int64(keys) {
		value, _, err := client.Get(patiently(t), fmt.Sprint(i))
		require.NoError(t, err)
		require.GreaterOrEqual(t, int64(len(value)), (least+keys-1-i)/keys, "key %d", i)
		require.LessOrEqual(t, int64(len(value)), (written.Load()+keys-i)/keys, "key %d", i)
	}
}
