package transport

import (
	"crypto/tls"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/certs"
)

func TestOneReadReturnsAllArrivedRecords(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "tls")
	require.NoError(t, certs.Generate(dir))
	config, err := certs.In(dir, "member").Load()
	require.NoError(t, err)
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	require.NoError(t, err)
	var sockets [2]net.Conn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "socket")
		sockets[i], err = net.FileConn(f)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		defer sockets[i].Close()
	}
	client, buf := tls.Client(sockets[0], certs.For(config, "127.0.0.1:1")), make([]byte, 64<<10)
	go func() { _ = client.Handshake() }() // a write reports its error
	_, err = sockets[1].Read(buf[:1])
	require.NoError(t, err)
	server, err := AcceptTLS(sockets[1], config)
	require.NoError(t, err)

	record := strings.Repeat("0123456789", 50)
	for _, records := range []int{40, 1, 3} {
		for range records {
			_, err = io.WriteString(client, record)
			require.NoError(t, err)
		}
		n, err := server.Read(buf)
		require.NoError(t, err)
		require.Equal(t, strings.Repeat(record, records), string(buf[:n]))
	}
	_, err = io.WriteString(client, record)
	require.NoError(t, err)
	require.NoError(t, client.Close())
	rest, err := io.ReadAll(server)
	require.NoError(t, err)
	require.Equal(t, record, string(rest))
}
