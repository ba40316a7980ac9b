package compat

import (
	"cmp"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// reference is a release of Redis or Valkey.
type reference struct {
	name string // for subtests
	dir  string // contains bin/redis-server, which Valkey has too
}

// make compat installs the releases that Debian lacks, and sets the variables.
var (
	redis6  = reference{"Redis6.2", cmp.Or(os.Getenv("REDIS6_DIR"), "../../bin/redis-6.2")}
	redis7  = reference{"Redis7.0", "/usr"}
	redis8  = reference{"Redis8.8", cmp.Or(os.Getenv("REDIS8_DIR"), "../../bin/redis-8.8.0")}
	valkey9 = reference{"Valkey9.1", cmp.Or(os.Getenv("VALKEY_DIR"), "../../bin/valkey-9.1.0")}

	references = []reference{redis7, redis8, valkey9}
)

// program returns the path of a program of the release, such as redis-cli.
func (r reference) program(name string) string { return filepath.Join(r.dir, "bin", name) }

// referenceServer is a process of a reference on loopback.
type referenceServer struct {
	*process.Child
	Addr, Port string
	Dir        string

	release reference
	args    []string
}

// start starts a server for this test. It saves only when asked to, and begins a full copy for a
// replica at once.
func (r reference) start(t *testing.T, args ...string) *referenceServer {
	t.Helper()
	free, err := process.FreePorts(2)
	require.NoError(t, err)
	if slices.Contains(args, "--cluster-enabled") && !slices.Contains(args, "--cluster-port") {
		// By default the bus has the port plus 10000, which any other socket may hold.
		args = append(slices.Clip(args), "--cluster-port", free[1][strings.LastIndexByte(free[1], ':')+1:])
	}
	s := &referenceServer{Addr: free[0], Dir: t.TempDir(), release: r}
	_, s.Port, err = net.SplitHostPort(s.Addr)
	require.NoError(t, err)
	s.args = slices.Concat([]string{
		"--port", s.Port, "--bind", "127.0.0.1", "--save", "", "--dir", s.Dir, "--repl-diskless-sync-delay", "0",
	}, args)
	s.run(t)
	return s
}

// run starts the process, also again after its end, and waits until it has loaded its data.
func (s *referenceServer) run(t *testing.T) {
	t.Helper()
	var err error
	s.Child, err = process.Spawn(exec.Command(s.release.program("redis-server"), s.args...), filepath.Join(t.TempDir(), "redis.log"))
	require.NoError(t, err, "%s is needed: see make compat", s.release.name)
	t.Cleanup(s.Kill)
	require.Eventually(t, func() bool { return !s.Running() || hasLoaded(s.Addr) }, patience, 10*time.Millisecond)
	require.NoError(t, s.Err())
}

// hasLoaded reports whether a server answers, even if only to demand a login.
func hasLoaded(addr string) bool {
	c, err := process.Dial(addr)
	if err != nil {
		return false
	}
	defer c.Close()
	if c.Send("PING") != nil {
		return false
	}
	reply, err := c.Receive()
	return err == nil && !strings.HasPrefix(show(reply), "-LOADING")
}
