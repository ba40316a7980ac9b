//go:build e2e

package abuse

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"diskv/server/transport"
)

// attack is the behaviour of each connection of a hostile host.
type attack struct {
	name      string
	http      bool // at the address of --http
	encrypted bool // after a handshake of TLS
	again     bool // on ever new connections; otherwise the connection stays open
	act       func(net.Conn)
}

var attacks = []attack{
	{name: "silence", act: send("")},
	{name: "half a handshake", act: send("\x16\x03\x01\x00\x04\x01\x00\xff\xff" + strings.Repeat("\x16\x03\x01\x3f\x00"+filler(0x3f00), 4))},
	{name: "half a challenge", act: send("\xfe" + filler(40))},
	{name: "half a command", encrypted: true, act: send("*10\r\n" + strings.Repeat("$16384\r\n"+filler(16384)+"\r\n", 9))},
	{name: "slow bytes", encrypted: true, act: trickle},
	{name: "unread replies", encrypted: true, act: send(strings.Repeat("x\n", 32<<10))},
	{name: "guesses", encrypted: true, again: true, act: converse(strings.Repeat("AUTH guess\r\n", 5000) + "QUIT\r\n")},
	{name: "connections", again: true, act: send("")},
	{name: "handshakes", again: true, act: greet(clientHello())},
	{name: "oversized frames", encrypted: true, again: true, act: converse(peerHello + strings.Repeat("\xff", 64<<10))},
	{name: "oversized commands", encrypted: true, again: true, act: converse("*1\r\n$536870912\r\n" + filler(64<<10))},
	{name: "noise", again: true, act: noise},
	{name: "noise in TLS", encrypted: true, again: true, act: noise},
	{name: "HTTP handshakes", http: true, again: true, act: greet(clientHello())},
	{name: "HTTP noise", http: true, encrypted: true, again: true, act: noise},
	{name: "HTTP headers", http: true, encrypted: true, again: true, act: converse("GET /livez HTTP/1.1\r\n" + strings.Repeat("a:\r\n", 250_000))},
	{name: "HTTP requests", http: true, encrypted: true, again: true, act: converse(strings.Repeat("GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n", 1000) + "end\r\n")},
}

var peerHello = string(transport.AppendHello(transport.Hello{Group: 1, From: 1, Size: 3, Version: transport.Version}))

func filler(n int) string { return strings.Repeat("x", n) }

func send(text string) func(net.Conn) {
	b := []byte(text)
	return func(c net.Conn) { _, _ = c.Write(b) }
}

// converse sends a text, and reads until the connection ends.
func converse(text string) func(net.Conn) {
	write := send(text)
	return func(c net.Conn) {
		go write(c)
		_, _ = io.Copy(io.Discard, c)
	}
}

// greet sends a text, and awaits the first byte of an answer.
func greet(text string) func(net.Conn) {
	return func(c net.Conn) {
		send(text)(c)
		_, _ = c.Read(make([]byte, 1))
	}
}

func trickle(c net.Conn) {
	for range time.Tick(200 * time.Millisecond) {
		if _, err := io.WriteString(c, "x"); err != nil {
			return
		}
	}
}

// noise sends random bytes after the beginning of any protocol.
func noise(c net.Conn) {
	starts := []string{"", "*", "*2\r\n$4\r\nAUTH\r\n$", "\x16\x03\x01\x01\x00\x01\x00\x00\xfc", "\xfe", transport.Magic, peerHello, "GET /"}
	b := make([]byte, 4096)
	_, _ = rand.Read(b)
	greet(starts[int(b[0])%len(starts)] + string(b[1:]))(c)
}

// clientHello returns a first message of TLS. Its replay costs only the server.
func clientHello() string {
	near, far := net.Pipe()
	defer far.Close()
	go func() { _ = tls.Client(near, careless).Handshake() }()
	b := make([]byte, 16<<10)
	n, _ := far.Read(b)
	return string(b[:n])
}

var careless = &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}

// hostile dials from another loopback address than members and clients. It reserves no ports,
// which other tests need.
var hostile = net.Dialer{
	LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)},
	Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) })
	},
}

// run attacks an address with a number of connections until ctx ends.
func (a attack) run(ctx context.Context, addr string, connections int) {
	var all sync.WaitGroup
	opening := make(chan struct{}, 32) // more handshakes at once would only displace each other
	once := func() {
		opening <- struct{}{}
		conn, release := a.open(ctx, addr)
		if <-opening; conn == nil {
			return
		}
		defer release()
		if a.act(conn); !a.again {
			<-ctx.Done()
		}
	}
	for range connections {
		all.Go(func() {
			for once(); a.again && ctx.Err() == nil; {
				once()
			}
		})
	}
	all.Wait()
}

// open returns a connection that ends with ctx or at release, or nil.
func (a attack) open(ctx context.Context, addr string) (_ net.Conn, release func()) {
	socket, err := hostile.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, nil
	}
	_ = socket.(*net.TCPConn).SetLinger(0)
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	release = func() {
		stop()
		_ = socket.Close()
	}
	if !a.encrypted {
		return socket, release
	}
	conn := tls.Client(socket, careless)
	_ = conn.Handshake() // the first write repeats an error
	return conn, release
}
