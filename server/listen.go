package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"diskv/internal/sys/sockets"
	"diskv/server/config"
	"diskv/server/transport"
)

// maxHTTPConnections bounds the connections of HTTP. Anybody can open them, and the log must
// never lack a file. Each one may need a second file to ask the leader.
const maxHTTPConnections = 64

// listenForClients opens the main socket and the further ones.
func (n *Node) listenForClients() (err error) {
	o := &n.opts
	if !slices.ContainsFunc(o.Sockets, func(s config.Socket) bool { return s.Address == o.Listen }) {
		n.listener, err = listen("--listen", o.Listen, false)
		if err != nil {
			return err
		}
	}
	for _, s := range o.Sockets {
		switch l, err := openSocket(s); {
		case err == nil && s.Address == o.Listen:
			n.listener = l
		case err == nil:
			n.others = append(n.others, l)
		case s.Optional && s.Address != o.Listen && (errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)):
			o.Logger.Info("this machine lacks an optional address", "address", s.Address)
		default:
			return err
		}
	}
	return nil
}

func openSocket(s config.Socket) (net.Listener, error) {
	path, local := strings.CutPrefix(s.Address, "unix:")
	if !local {
		return listen("bind", s.Address, true)
	}
	l, err := listen("unixsocket", s.Address, true)
	if err != nil {
		return nil, err
	}
	if s.Group != 0 {
		err = os.Chown(path, -1, s.Group)
	}
	if s.Mode != 0 && err == nil {
		err = os.Chmod(path, s.Mode)
	}
	if err != nil {
		_ = l.Close()
		return nil, fmt.Errorf("unixsocket: %w", err)
	}
	return l, nil
}

func (n *Node) clientListeners() []net.Listener {
	return append([]net.Listener{n.listener}, n.others...)
}

func (n *Node) refuseClients() {
	for _, l := range n.clientListeners() {
		_ = l.Close()
	}
}

// listen opens the socket at the address of a flag. With oneFamily, 0.0.0.0 leaves out IPv6 and ::
// leaves out IPv4.
func listen(flag, address string, oneFamily bool) (net.Listener, error) {
	network, address, err := transport.ParseAddress(address)
	if err != nil {
		return nil, err
	}
	if network == "unix" {
		if err := removeStaleSocket(address); err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
	}
	if at, err := netip.ParseAddrPort(address); err == nil && oneFamily && network == "tcp" {
		network = "tcp6"
		if at.Addr().Is4() {
			network = "tcp4"
		}
	}
	l, err := sockets.Listen(network, address)
	if err != nil {
		return nil, listenError(flag, err)
	}
	return l, nil
}

// listenError explains why the node cannot listen on an address, and names the remedy.
func listenError(flag string, err error) error {
	var lookup *net.DNSError
	remedy := ""
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		remedy = ": another process has it: stop that one, or give another address"
	case errors.Is(err, syscall.EADDRNOTAVAIL), errors.As(err, &lookup):
		remedy = ": give an address of this machine, or :PORT for all that it has"
	case errors.Is(err, syscall.EACCES):
		remedy = ": give a port from 1024 on, or a path that the user of diskvd may write to"
	case errors.Is(err, fs.ErrNotExist):
		remedy = ": make the directory of the socket"
	}
	return fmt.Errorf("%s: %w%s", flag, err, remedy)
}

// removeStaleSocket removes a unix socket without a listening process.
func removeStaleSocket(path string) error {
	if fi, err := os.Stat(path); err != nil || fi.Mode()&os.ModeSocket == 0 {
		return nil
	}
	c, err := sockets.Dial("unix", path)
	switch {
	case err == nil:
		_ = c.Close()
		return fmt.Errorf("another process listens on unix:%s", path)
	case !errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("the socket that is there cannot be tried: %w", err)
	}
	return os.Remove(path)
}

// Addr returns the address on which the node listens, in the form of Listen.
func (n *Node) Addr() string {
	if n.listener.Addr().Network() == "unix" {
		return "unix:" + n.listener.Addr().String()
	}
	return n.listener.Addr().String()
}

// HTTPAddr returns the address of the health checks and metrics, or an empty string.
func (n *Node) HTTPAddr() string {
	if n.http == nil {
		return ""
	}
	return n.http.Addr().String()
}

// acceptLoop accepts connections until the listener is closed. Clients and peers share
// the address, and the first byte distinguishes them.
func (n *Node) acceptLoop(l net.Listener, accept func(net.Conn)) {
	failing := false
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			if !failing {
				n.node.Logger().Warn("cannot accept connections, retrying", "error", err)
			}
			failing = true
			select {
			case <-time.After(50 * time.Millisecond): // perhaps out of file descriptors
			case <-n.node.Done():
				return
			}
			continue
		}
		failing = false
		accept(conn)
	}
}
