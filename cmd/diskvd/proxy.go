package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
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
	"diskv/internal/state/sizing"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/collector"
	"diskv/internal/sys/host"
	"diskv/internal/sys/sockets"
	"diskv/server/transport"
)

// proxyOptions has the flags of diskvd proxy.
type proxyOptions struct {
	sidecar.Options
	*frame
	members     []string // a list for each occurrence of the flag
	socketMode  string
	listen      string
	http        string
	allowRemote bool
	tls         bool
	tlsFiles    certs.Files
	mode        fs.FileMode // of socketMode; 0: the umask decides
}

func proxyCommand(frame *frame) *cobra.Command {
	o := &proxyOptions{frame: frame}
	cmd := &cobra.Command{
		Use: "proxy", Short: "Run beside an application, for which a failover is then only a pause", Args: cli.Arguments(0, 0),
		RunE: o.survivingHangups(o.run),
		Long: `Pass the commands of an application on to a group. When a member fails, the application keeps its
connections, and each write runs exactly once. Connect with the default settings of any Redis library.

The proxy stores nothing, and has no password: the application logs in as it would at a member.
Between diskvctl migrate start and switch, it passes the commands on to Redis.
It serves a single group, and no sharded cluster. On SIGTERM it finishes the commands in flight.`,
		Example: "  diskvd proxy --members 10.0.0.1:7379,10.0.0.2:7379,10.0.0.3:7379",
	}
	f := cmd.Flags()
	f.StringArrayVar(&o.members, "members", nil, "`addresses` of the members, with commas or in several flags; the proxy prefers the first, and learns of new ones")
	f.StringVar(&o.listen, "listen", "127.0.0.1:6379", "`address` for the application: host:port or unix:/path")
	f.StringVar(&o.socketMode, "unixsocketperm", "", "octal `mode` of the socket of --listen unix:/path, such as 660 (default: the umask decides)")
	f.BoolVar(&o.allowRemote, "allow-remote", false, "accept a --listen address that other machines can reach, although it has no TLS")
	f.StringVar(&o.http, "http", "", "`address` for /metrics, /livez and /readyz (default: no HTTP)")
	f.BoolVar(&o.tls, "tls", false, "connect to the members with TLS; each of the other TLS flags implies it")
	f.StringVar(&o.tlsFiles.CA, "tls-ca-file", "", "PEM `file` with the CA certificates of the members (default: those of the system)")
	f.StringVar(&o.tlsFiles.Cert, "tls-cert-file", "", "PEM `file` with a client certificate, for members with --tls-auth-clients")
	f.StringVar(&o.tlsFiles.Key, "tls-key-file", "", "PEM `file` with the key of that certificate")
	f.StringVar(&o.SourceTLS.CA, "source-ca-file", "", "PEM `file` with the CA certificates of the Redis of a move (default: --tls-ca-file)")
	f.StringVar(&o.SourceTLS.Cert, "source-cert-file", "", "PEM `file` with the certificate for that Redis (default: --tls-cert-file)")
	f.StringVar(&o.SourceTLS.Key, "source-key-file", "", "PEM `file` with the key of that certificate")
	f.DurationVar(&o.Patience, "max-wait", proxy.DefaultPatience, "`duration` for which commands wait for a group that is down, before they get an error")
	f.BoolVar(&o.CloseOnGap, "close-on-gap", true, "close the connection of a subscriber that may have missed messages")
	f.IntVar(&o.MaxClients, "max-clients", sidecar.DefaultMaxClients, "maximum `number` of client connections")
	f.Int64Var(&o.MaxBuffers, "max-buffers", proxy.DefaultMaxBuffers, "memory in `bytes` for unanswered commands and unread replies")
	f.DurationVar(&o.ShutdownTimeout, "shutdown-timeout", sidecar.DefaultShutdownTimeout, "`duration` that the commands in flight get after SIGTERM")
	o.logFlags(f)
	return cmd
}

// complete checks the flags, and fills in the options.
func (o *proxyOptions) complete() (err error) {
	o.Logger, err = o.newLogger(slog.LevelInfo)
	if err != nil {
		return err
	}
	// Unlike --peers, this list does not define the group, so a stray comma loses nothing.
	o.Members = slices.DeleteFunc(cli.List(strings.Join(o.members, ",")), func(address string) bool { return address == "" })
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
	o.mode, err = parseSocketMode(o.socketMode, network == "unix" && address[0] != '@')
	if err != nil {
		return err
	}
	if _, err := o.SourceTLS.LoadUpstream(nil); err != nil {
		return err
	}
	if o.tls || o.tlsFiles != (certs.Files{}) {
		o.TLS, err = o.tlsFiles.Follow(o.Logger)
	}
	return err
}

// parseSocketMode reads --unixsocketperm. As in Redis, 0 leaves the mode to the umask.
func parseSocketMode(text string, hasFile bool) (fs.FileMode, error) {
	mode, err := strconv.ParseUint(cmp.Or(text, "0"), 8, 9)
	switch {
	case err != nil:
		return 0, errors.New("--unixsocketperm must be an octal number such as 660")
	case mode != 0 && !hasFile:
		return 0, errors.New("--unixsocketperm needs a socket with a file: give --listen unix:/path")
	}
	return fs.FileMode(mode), nil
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
	name, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(name)
	return strings.EqualFold(name, "localhost") || err == nil && ip.IsLoopback()
}

func (o *proxyOptions) run(cmd *cobra.Command) error {
	if err := o.complete(); err != nil {
		return cli.UsageError{Err: err}
	}
	if err := o.openLog(o.Logger, o.tlsFiles); err != nil {
		return err
	}
	defer o.closeLog()
	err := o.serve(cmd.Context())
	if err != nil && o.log.path != "" {
		o.Logger.Error("failed", "error", err)
	}
	return err
}

// serve runs the proxy until ctx ends.
func (o *proxyOptions) serve(ctx context.Context) error {
	l, err := listenAt("--listen", o.listen)
	if err != nil {
		return err
	}
	defer l.Close()
	if o.mode != 0 {
		if err := os.Chmod(strings.TrimPrefix(o.listen, "unix:"), o.mode); err != nil {
			return fmt.Errorf("--unixsocketperm: %w", err)
		}
	}
	if most := int(sizing.ProxyClients(host.OpenFiles(), int64(o.MaxClients))); most < o.MaxClients {
		o.Logger.Warn(sizing.FewFiles, "clients", most, "max clients", o.MaxClients)
		o.MaxClients = most
	}
	runtime.MemProfileRate = 0 // the proxy serves no profiles
	collector.RelaxSmallHeap()
	o.LimitHeap = collector.Limit
	s := sidecar.New(o.Options)
	if o.http != "" {
		stop, err := serveHTTP(o.http, s.Handler(), o.Logger)
		if err != nil {
			return err
		}
		defer stop()
	}
	o.Logger.Info("proxy started", "listen", l.Addr().String(), "members", strings.Join(o.Members, ","))
	o.reportStart(o.Logger)
	return s.Serve(ctx, l)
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

func serveHTTP(address string, h http.Handler, logger *slog.Logger) (stop func(), _ error) {
	l, err := listenAt("--http", address)
	if err != nil {
		return nil, err
	}
	const patience = 10 * time.Second
	web := &http.Server{Handler: h, ReadTimeout: patience, WriteTimeout: patience, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10}
	web.ErrorLog = slog.NewLogLogger(logger.Handler(), slog.LevelDebug)
	web.ConnState = new(visitors).note
	var serving sync.WaitGroup
	serving.Go(func() { _ = web.Serve(l) })
	return func() {
		_ = web.Close()
		serving.Wait()
	}, nil
}

// visitors keeps the connections of HTTP from taking the files of the clients. The oldest one gives way, so a health check always gets in.
type visitors struct {
	mu   sync.Mutex
	open []net.Conn
}

func (v *visitors) note(conn net.Conn, state http.ConnState) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if state == http.StateNew {
		v.open = append(v.open, conn)
	}
	if state == http.StateClosed {
		v.open = slices.DeleteFunc(v.open, func(other net.Conn) bool { return other == conn })
	}
	if len(v.open) > sizing.ProxyVisitors {
		_ = v.open[0].Close()
		v.open = slices.Delete(v.open, 0, 1)
	}
}
