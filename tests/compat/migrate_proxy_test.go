package compat

import (
	"context"
	"encoding/json"
	"net"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"diskv/internal/sys/certs"
	"diskv/tests/support/process"
)

// An application without TLS keeps one address from Redis to a group with TLS, and back.
func TestMoveThroughTheProxy(t *testing.T) {
	t.Parallel()
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	tlsDir := filepath.Join(t.TempDir(), "tls")
	require.NoError(t, certs.Generate(tlsDir))
	files := certs.In(tlsDir, "member")
	for _, r := range []reference{redis6, valkey9} {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			source := r.configure(t, movePassword, "requirepass "+movePassword+"\nrepl-diskless-sync-delay 0\n"+
				"tls-ca-cert-file "+files.CA+"\ntls-cert-file "+files.Cert+"\ntls-key-file "+files.Key+"\n")
			member := process.StartGroup(t, process.Options{Size: 1, Password: movePassword}).Members[0]
			member.Kill()
			require.NoError(t, member.Start("--tls-cert-file", files.Cert, "--tls-key-file", files.Key))
			variables := []string{"DISKV_ADDR=" + member.Addr, "DISKV_PASSWORD=" + movePassword, "DISKV_TLS_CA_FILE=" + files.CA}
			require.NoError(t, process.Await(patiently(t), "the member", func() error {
				_, err := programs.RunWith(patiently(t), variables, "diskvctl migrate status")
				return err
			}))
			migrate := func(args ...string) (status moveStatus) {
				out, err := programs.RunWith(patiently(t), variables, "diskvctl --json migrate", args...)
				require.NoError(t, err, out)
				require.NoError(t, json.Unmarshal([]byte(out), &status))
				return status
			}
			migrate("start", "redis://:"+movePassword+"@"+source.addr)
			address := startProxyWithTLS(t, programs, member.Addr, files.CA)

			var dials atomic.Int32
			app := clientOf(t, &redis.Options{Addr: address, Password: movePassword, ClientName: "bull:cQ==", MaxRetries: -1, ReadTimeout: patience,
				Dialer: func(ctx context.Context, network, address string) (net.Conn, error) {
					dials.Add(1)
					return new(net.Dialer).DialContext(ctx, network, address)
				}})
			direct := clientOf(t, &redis.Options{Addr: source.addr, Password: movePassword, ClientName: "billing", ReadTimeout: patience})
			require.Eventually(t, func() bool { return app.Incr(t.Context(), "n").Err() == nil }, patience, 10*time.Millisecond)
			require.Equal(t, "1", direct.Get(t.Context(), "n").Val())
			require.Contains(t, direct.ClientList(t.Context()).Val(), " name=bull:cQ== ")
			var status moveStatus
			require.Eventually(t, func() bool { status = migrate("status"); return status.Proxied == 1 }, patience, 10*time.Millisecond)
			require.Equal(t, []struct{ Host, Name string }{{"127.0.0.1", "billing"}}, status.Direct)
			require.Contains(t, status.Next, "give each application a diskvd proxy")

			require.NoError(t, direct.ACLSetUser(t.Context(), "late", "on", ">secret", "+ping").Err())
			late := clientOf(t, &redis.Options{Addr: address, Username: "late", Password: "secret", ReadTimeout: patience})
			require.NoError(t, late.Ping(t.Context()).Err())
			require.Eventually(t, func() bool { return migrate("status").Proxied == 2 }, patience, 10*time.Millisecond)
			_, err := programs.RunWith(patiently(t), variables, "diskvctl migrate switch")
			require.ErrorContains(t, err, `the group lacks user "late", and applications use that login through a proxy`)
			require.NoError(t, direct.ACLDelUser(t.Context(), "late").Err())

			dials.Store(0)
			for i, step := range []string{"switch", "back"} {
				migrate(step)
				atDiskv := func() bool { return app.Do(t.Context(), "DISKV.SLOT", "n").Err() == nil }
				require.Eventually(t, func() bool { return app.Ping(t.Context()).Err() == nil && atDiskv() == (step == "switch") }, patience, 10*time.Millisecond)
				require.EqualValues(t, 2+i, app.Incr(t.Context(), "n").Val())
				require.EqualValues(t, 1+i, dials.Load(), "the connection closes once")
			}
		})
	}
}

type moveStatus struct {
	Next    string
	Proxied int                           `json:"proxied_connections"`
	Direct  []struct{ Host, Name string } `json:"direct_clients"`
}

func startProxyWithTLS(t *testing.T, programs process.Programs, member, ca string) (address string) {
	t.Helper()
	free, err := process.FreePorts(1)
	require.NoError(t, err)
	proxy, err := process.Spawn(exec.Command(filepath.Join(string(programs), "diskvd"), "proxy", "--listen", free[0], "--members", member, "--tls-ca-file", ca),
		filepath.Join(t.TempDir(), "proxy.log"))
	require.NoError(t, err)
	t.Cleanup(func() { proxy.Kill() })
	return free[0]
}
