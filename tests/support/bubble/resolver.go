package bubble

import (
	"context"
	"encoding/binary"
	"io"
	"net"
)

// Servers in tests look up invented host names, and a lookup may outlast its server. With the machine's name server,
// a slow answer would leak a goroutine, and a search domain could lead a test to a real host. So a test on real
// sockets knows only the names in /etc/hosts.
func init() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go denyName(far)
		return near, nil
	}}
}

// denyName answers one DNS query with NXDOMAIN. Both messages follow their length, as on TCP.
func denyName(conn net.Conn) {
	defer conn.Close()
	length := make([]byte, 2)
	if _, err := io.ReadFull(conn, length); err != nil {
		return
	}
	message := make([]byte, binary.BigEndian.Uint16(length))
	if _, err := io.ReadFull(conn, message); err != nil {
		return
	}
	const flags = 0x8183 // a response, with recursion, and the code 3 (RFC 1035, 4.1.1)
	binary.BigEndian.PutUint16(message[2:], flags)
	_, _ = conn.Write(append(length, message...))
}
