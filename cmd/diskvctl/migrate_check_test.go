package main

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/state/switchover"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/respconn"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// posingAsRedis returns a TCP address at which a node does not say that it is diskv. secure may be nil.
func posingAsRedis(t *testing.T, node *inproc.Group, secure *tls.Config) string {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	carry := func(near net.Conn) {
		defer near.Close()
		far, err := respconn.Dial(t.Context(), node.Addrs[0], patience, nil)
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(far, near)
			_ = far.Close()
		}()
		b := make([]byte, 1<<20)
		for n, err := far.Read(b); err == nil; n, err = far.Read(b) {
			_, _ = near.Write(bytes.ReplaceAll(b[:n], []byte("diskv_version"), []byte("other_version")))
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go carry(conn)
		}
	}()
	return l.Addr().String()
}

func TestMigrateCheckIsReadyOnlyIfEachMemberCanFollow(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "tls")
		require.Equal(t, cli.ExitOK, ctl(t, "cert", dir, "127.0.0.1").status)
		ca := filepath.Join(dir, "ca.crt")
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "member.crt"), filepath.Join(dir, "member.key"))
		require.NoError(t, err)
		from := inproc.Start(t, 1)
		to := inproc.StartSteady(t, 3, func(o *server.Options) {
			if o.Index != 0 { // which does not lead
				o.SourceTLS = certs.Files{CA: ca}
			}
		})
		do := at(t, to.Addrs[to.Leader()])
		healthy(t, do)
		private := "rediss://" + posingAsRedis(t, from, &tls.Config{Certificates: []tls.Certificate{pair}}) + "?ca-file=" + ca
		for _, step := range []string{"check", "start"} {
			got := do("migrate", step, private)
			require.Equal(t, exitDifferent, got.status, got.stderr)
			require.Regexp(t, `STOP +members +at `+to.Addrs[0]+`, the member cannot follow .*--source-ca-file`, got.stdout)
		}
		got := do("migrate", "check", strings.Replace(from.Addrs[0], "unix:", "unix://", 1))
		require.Regexp(t, `STOP +members +they cannot follow a Unix socket`, got.stdout)
		require.Regexp(t, `ok +members`, do("migrate", "check", "redis://"+posingAsRedis(t, from, nil)).stdout)
	})
}

func TestMigrateCheckNamesTheNextStepOfThePhase(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from, to := inproc.Start(t, 1), inproc.Start(t, 1)
		do, address := at(t, to.Addrs...), posingAsRedis(t, from, nil)
		url, group := "redis://"+address, openClient(t, to)
		update(t, group, "SET own v")
		require.Regexp(t, `(?s)STOP +group +it has keys.*not ready`, do("migrate", "check", url).stdout)
		require.Contains(t, do("migrate", "check", url, "--overwrite").stdout, "\nready for diskvctl migrate start --overwrite")
		got := do("migrate", "start", url, "--overwrite")
		require.Equal(t, cli.ExitOK, got.status, got.stdout+got.stderr)
		require.Regexp(t, `\nready in the phase following.*; next: .*migrate switch`, do("migrate", "check", url).stdout)
		require.Contains(t, do("migrate", "check", "redis://"+posingAsRedis(t, from, nil)).stdout, "\nready for diskvctl migrate start")

		switching := switchover.Edit{Version: 1, Phase: switchover.Switching, Source: address}
		_, err := group.Ask(t.Context(), to.Addrs[0], "DISKV.MIGRATE", string(switching.Append(nil)))
		require.NoError(t, err)
		got = do("migrate", "check", url)
		require.Equal(t, exitDifferent, got.status)
		require.Regexp(t, `^STOP +move +it is in the phase switching.*repeat diskvctl migrate switch\nnot ready`, got.stdout)
	})
}

func TestMigrateCheckListsAllObstaclesAndChangesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from, to := inproc.Start(t, 1), inproc.Start(t, 1, func(o *server.Options) { o.MaxValueBytes = 1024 })
		source, do, url := openClient(t, from), at(t, to.Addrs...), "redis://"+posingAsRedis(t, from, nil)
		update(t, source, "SET small v")
		got := do("migrate", "check", url)
		require.Regexp(t, `ok +data +diskv can hold all keys \(1\)`, got.stdout)
		require.NotContains(t, got.stdout, "STOP")

		update(t, source, "SET large "+strings.Repeat("x", 2000))
		for _, line := range []string{"CONFIG SET maxmemory-policy allkeys-lru", "ACL SETUSER ada on >sesame"} {
			_, err := source.Ask(t.Context(), from.Addrs[0], strings.Fields(line)...)
			require.NoError(t, err)
		}
		got = do("migrate", "check", url)
		require.Equal(t, exitDifferent, got.status, got.stderr)
		require.Regexp(t, `(?s)STOP +data +key "large".*ok +memory.*CONFIG SET maxmemory-policy allkeys-lru\n.*lacks user "ada".*not ready: 1 obstacle`, got.stdout)
		require.Equal(t, exitNotFound, do("get", "small").status)
	})
}
