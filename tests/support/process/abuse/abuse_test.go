//go:build e2e

package abuse

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/internal/sys/certs"
	"diskv/tests/support/process"
)

const maxMemory = 256 << 20

// target is a group with a password, a secret and TLS.
type target struct {
	*process.Group
	tb      testing.TB
	options client.Options
	client  *client.Client
	victim  *process.Member // the first leader
	writes  int
}

func startTarget(tb testing.TB) *target {
	tb.Helper()
	g := &target{Group: process.StartGroup(tb, process.Options{}), tb: tb, options: client.Options{Password: "sesame"}}
	dir := filepath.Join(tb.TempDir(), "tls")
	require.NoError(tb, certs.Generate(dir))
	files := certs.In(dir, "member")
	g.Kill()
	for _, m := range g.Members {
		m.Wrap = []string{"env", "DISKV_PASSWORD=sesame", "DISKV_CLUSTER_SECRET=sesame-of-the-members"}
		require.NoError(tb, m.Start("--tls-ca-file", files.CA, "--tls-cert-file", files.Cert, "--tls-key-file", files.Key, "--max-memory", fmt.Sprint(maxMemory)))
	}
	var err error
	g.options.TLS, err = files.Load()
	require.NoError(tb, err)
	g.client, err = g.options.Open(process.Patiently(tb), g.Public...)
	require.NoError(tb, err)
	tb.Cleanup(func() { g.client.Close() })
	g.write()
	g.victim = g.Members[0]
	for _, m := range g.Members {
		if strings.Contains(g.info(m), "consensus_role:leader") {
			g.victim = m
		}
	}
	return g
}

func (g *target) info(m *process.Member) (text string) {
	ctx := process.Patiently(g.tb)
	require.NoError(g.tb, process.Await(ctx, "INFO", func() error {
		v, err := g.client.Ask(ctx, m.Addr, "INFO")
		text = string(v.Str)
		return err
	}))
	return text
}

func (g *target) write() {
	length, err := g.client.Append(process.Patiently(g.tb), "k", []byte("v"))
	require.NoError(g.tb, err)
	g.writes++
	require.EqualValues(g.tb, g.writes, length)
}

func (g *target) logIn() {
	c, err := g.options.Open(process.Patiently(g.tb), g.victim.Addr)
	require.NoError(g.tb, err)
	c.Close()
}

// elections returns the round of the victim's ballot.
func (g *target) elections() int64 { return number(g.tb, g.info(g.victim), "ballot:") }

// number returns the number after a label.
func number(tb testing.TB, text, label string) (n int64) {
	tb.Helper()
	_, rest, _ := strings.Cut(text, label)
	_, err := fmt.Sscan(rest, &n)
	require.NoError(tb, err, label)
	return n
}

// peakMemory returns the highest resident size of a process in bytes.
func peakMemory(tb testing.TB, m *process.Member) int64 {
	tb.Helper()
	require.NoError(tb, m.Err())
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.PID()))
	require.NoError(tb, err)
	return number(tb, string(status), "VmHWM:") << 10
}

// endure writes and logs in during an attack. It returns the longest time of each.
func (g *target) endure(a attack, connections int, d time.Duration) (write, login time.Duration) {
	var attacker sync.WaitGroup
	defer attacker.Wait()
	ctx, cancel := context.WithTimeout(g.tb.Context(), d)
	defer cancel()
	addr := g.victim.Addr
	if a.http {
		addr, connections = g.victim.HTTP, 60 // more would displace each other
	} else if a.again {
		connections /= 5
	}
	attacker.Go(func() { a.run(ctx, addr, connections) })
	for more := true; more; more = process.Sleep(ctx, 20*time.Millisecond) {
		write, login = max(write, timed(g.write)), max(login, timed(g.logIn))
	}
	return write, login
}

func timed(f func()) time.Duration {
	start := time.Now()
	f()
	return time.Since(start)
}

func needFiles(tb testing.TB) {
	tb.Helper()
	var files syscall.Rlimit
	require.NoError(tb, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
	if files.Cur < 11_000 {
		tb.Skip("ulimit -n allows too few connections")
	}
}

func TestGroupEnduresStrangers(t *testing.T) {
	needFiles(t)
	g := startTarget(t)
	for _, a := range attacks {
		g.endure(a, 2000, 200*time.Millisecond)
		require.Less(t, peakMemory(t, g.victim), int64(maxMemory), a.name)
	}
	require.NoError(t, process.Await(t.Context(), "the end of all strangers", func() error {
		if n := number(t, g.info(g.victim), "connected_clients:"); n > 50 {
			return fmt.Errorf("%d connections", n)
		}
		return nil
	}))
	require.Less(t, len(g.victim.Output()), 64<<10, "strangers cannot fill the disk through the log")
}

func TestTenThousandIdleClients(t *testing.T) {
	needFiles(t)
	const clients = 10_000
	g := process.StartGroup(t, process.Options{Args: []string{"--max-clients", "10100"}})
	leader, err := g.Leader(t.Context())
	require.NoError(t, err)
	for range clients {
		conn, release := attack{}.open(t.Context(), leader.Addr)
		require.NotNil(t, conn)
		defer release()
		greet("PING\r\n")(conn)
	}
	_, err = process.Client(t, g.Public).Append(process.Patiently(t), "k", []byte("v"))
	require.NoError(t, err)
	connected, err := leader.Number("connected_clients")
	require.NoError(t, err)
	require.GreaterOrEqual(t, connected, uint64(clients))
	each := peakMemory(t, leader) / clients
	t.Log(each, "bytes for each client")
	require.Less(t, each, int64(40<<10))
}

// BenchmarkAttack runs each attack for five seconds against the leader of a new group. The
// times include delays in this process, which is also the attacker.
func BenchmarkAttack(b *testing.B) {
	needFiles(b)
	for _, a := range attacks {
		b.Run(a.name, func(b *testing.B) {
			g := startTarget(b)
			before := g.elections()
			write, login := g.endure(a, 10_000, time.Duration(b.N)*5*time.Second)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(g.elections()-before), "elections")
			b.ReportMetric(float64(peakMemory(b, g.victim)>>20), "peak-MiB")
			b.ReportMetric(float64(write.Milliseconds()), "max-write-ms")
			b.ReportMetric(float64(login.Milliseconds()), "max-login-ms")
		})
	}
}
