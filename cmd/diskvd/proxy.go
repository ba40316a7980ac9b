package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvd/internal/sidecar"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/proxy"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/collector"
	"diskv/internal/sys/sockets"
	"diskv/server/transport"
)

// proxyOptions has the flags of diskvd proxy.
type proxyOptions struct {
	sidecar.Options
	env         func(string) (string, bool)
	members     string
	listen      string
	http        string
	allowRemote bool
	tls         bool
	tlsFiles    certs.Files
}

func proxyCommand(env func(string) (string, bool)) *cobra.Command {
	o := &proxyOptions{env: env}
	cmd := &cobra.Command{
		Use: "proxy", Short: "Run beside an application, for which a failover is then only a pause", Args: cli.Arguments(0, 0), RunE: o.run,
		Long: `Pass the commands of an application on to a group. When a member fails, the application keeps its
connections, and each write runs exactly once. Connect with the default settings of any Redis library.

The proxy stores nothing, and has no password: the application logs in as it would at a member.
It serves a single group, and no sharded cluster. On SIGTERM it finishes the commands in flight.`,
		Example: "  diskvd proxy --members 10.0.0.1:7379,10.0.0.2:7379,10.0.0.3:7379",
	}
	f := cmd.Flags()
	f.StringVar(&o.members, "members", "", "comma-separated `addresses` of the members; the proxy prefers the first, and learns of new ones")
	f.StringVar(&o.listen, "listen", "127.0.0.1:6379", "`address` for the application: host:port or unix:/path")
	f.BoolVar(&o.allowRemote, "allow-remote", false, "accept a --listen address that other machines can reach, although it has no TLS")
	f.StringVar(&o.http, "http", "", "`address` for /metrics, /livez and /readyz (default: no HTTP)")
	f.BoolVar(&o.tls, "tls", false, "connect to the members with TLS; each of the other TLS flags implies it")
	f.StringVar(&o.tlsFiles.CA, "tls-ca-file", "", "PEM `file` with the CA certificates of the members (default: those of the system)")
	f.StringVar(&o.tlsFiles.Cert, "tls-cert-file", "", "PEM `file` with a client certificate, for members with --tls-auth-clients")
	f.StringVar(&o.tlsFiles.Key, "tls-key-file", "", "PEM `file` with the key of that certificate")
	f.DurationVar(&o.Patience, "max-wait", proxy.DefaultPatience, "`duration` for which commands wait for a group that is down, before they get an error")
	f.BoolVar(&o.CloseOnGap, "close-on-gap", false, "close the connection of a subscriber that may have missed messages in a failover")
	f.IntVar(&o.MaxClients, "max-clients", sidecar.DefaultMaxClients, "maximum `number` of client connections")
	f.Int64Var(&o.MaxBuffers, "max-buffers", proxy.DefaultMaxBuffers, "memory in `bytes` for unanswered commands and unread replies")
	f.DurationVar(&o.ShutdownTimeout, "shutdown-timeout", sidecar.DefaultShutdownTimeout, "`duration` that the commands in flight get after SIGTERM")
	return cmd
}

// complete checks the flags, and fills in the options.
func (o *proxyOptions) complete() (err error) {
	o.Members = cli.List(o.members)
	switch {
	case len(o.Members) == 0:
		return errors.New("give the addresses of the group, as in --members 10.0.0.1:7379,10.0.0.2:7379,10.0.0.3:7379")
	case slices.Contains(o.Members, o.listen):
		return fmt.Errorf("--listen %s is also in --members: give the proxy an address of its own", o.listen)
	case o.Patience <= 0 || o.MaxClients <= 0 || o.MaxBuffers <= 0 || o.ShutdownTimeout <= 0:
		return errors.New("--max-wait, --max-clients, --max-buffers and --shutdown-timeout must be above 0")
	}
	for _, address := range o.Members {
		if err := checkMember(address); err != nil {
			return fmt.Errorf("--members: %w", err)
		}
	}
	network, address, err := transport.ParseAddress(o.listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	if network != "unix" && !o.allowRemote && !isLoopback(address) {
		return fmt.Errorf("--listen %s: other machines could connect, and their passwords would travel without TLS: "+
			"run a proxy on each machine at 127.0.0.1 or a unix socket, or add --allow-remote", o.listen)
	}
	if o.tls || o.tlsFiles != (certs.Files{}) {
		o.TLS, err = o.tlsFiles.Follow(o.Logger)
	}
	return err
}

func checkMember(address string) error {
	network, at, err := transport.ParseAddress(address)
	if err != nil || network == "unix" {
		return err
	}
	_, port, _ := net.SplitHostPort(at)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("address %q: its port is not a number from 1 to 65535", address)
	}
	return nil
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.IsLoopback()
}

func (o *proxyOptions) run(cmd *cobra.Command, _ []string) error {
	o.Logger = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
	if err := o.complete(); err != nil {
		return cli.UsageError{Err: err}
	}
	l, err := listenAt("--listen", o.listen)
	if err != nil {
		return err
	}
	defer l.Close()
	o.LimitHeap = collector.Limit
	s := sidecar.New(o.Options)
	if o.http != "" {
		stop, err := serveHTTP(o.http, s.Handler())
		if err != nil {
			return err
		}
		defer stop()
	}
	o.Logger.Info("proxy started", "listen", l.Addr(), "members", strings.Join(o.Members, ","))
	if err := notifyStarted(o.env); err != nil {
		o.Logger.Warn("cannot report the start to systemd: check NOTIFY_SOCKET", "error", err)
	}
	return s.Serve(cmd.Context(), l)
}

// listenAt opens the socket of a flag. It replaces a unix socket that a killed process has left.
func listenAt(flag, at string) (net.Listener, error) {
	network, address, err := transport.ParseAddress(at)
	if err != nil {
		return nil, cli.Usage("%s: %w", flag, err)
	}
	if info, err := os.Stat(address); network == "unix" && err == nil && info.Mode()&os.ModeSocket != 0 {
		if live, err := sockets.Dial(network, address); err == nil {
			_ = live.Close()
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			_ = os.Remove(address) // listening reports a failure
		}
	}
	l, err := sockets.Listen(network, address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%s: %w: stop the process that has it, such as redis-server, or give another address", flag, err)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return l, nil
}

func serveHTTP(address string, h http.Handler) (stop func(), _ error) {
	l, err := listenAt("--http", address)
	if err != nil {
		return nil, err
	}
	const patience = 10 * time.Second
	web := &http.Server{Handler: h, ReadTimeout: patience, WriteTimeout: patience, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10}
	var serving sync.WaitGroup
	serving.Go(func() { _ = web.Serve(l) })
	return func() {
		_ = web.Close()
		serving.Wait()
	}, nil
}
