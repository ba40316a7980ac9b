// Command diskvctl inspects and changes a running diskv cluster: its groups,
// its shards and its keys.
//
//	diskvctl status
//	diskvctl shard join 2 10.0.0.4:7379 10.0.0.5:7379 10.0.0.6:7379
//	diskvctl get greeting
//
// --addr or DISKV_ADDR names any members of the cluster. --json selects output
// for programs. --help lists the exit statuses.
package main

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/memguard"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/input"
	"diskv/server/config"
)

// Exit statuses. They are documented and must not change.
const (
	exitNotFound  = 3 // no such key or config
	exitUnknown   = 4 // a write may or may not have been executed
	exitUnsettled = 5 // the change was made, but data was still moving at the timeout
	exitUnhealthy = 6 // status: something needs attention
	exitDifferent = 7 // compare: the servers differ; import, undo: some keys were left out
	exitChanging  = 8 // compare: no difference, but some keys never stopped changing
)

var errNotFound = cli.ExitError{Status: exitNotFound, Err: errors.New("not found")}

func main() {
	memguard.Enable(config.DefaultMaxMemory())
	interrupts := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		interrupts = append(interrupts, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), interrupts...)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.LookupEnv, os.Stdin, os.Stdout, os.Stderr))
}

// run is main with its environment as parameters, for tests.
func run(ctx context.Context, args []string, env func(string) (string, bool), stdin io.Reader, stdout, stderr io.Writer) int {
	a := &app{env: env, Program: cli.Program{In: stdin, Out: stdout, Err: stderr}}
	err := a.Execute(ctx, a.root(), args)
	if errors.Is(err, client.ErrUnknownOutcome) {
		err = cli.ExitError{Status: exitUnknown, Err: err}
	}
	return a.Exit(err)
}

// app is one run of the program, with its common flags and its connections.
type app struct {
	cli.Program
	env func(string) (string, bool)

	addr         string
	options      client.Options
	tls          bool
	tlsFiles     certs.Files
	passwordFile string
	password     input.Secret
	timeout      time.Duration
	retryConnect bool // wait for members that do not listen yet
	anyRelease   bool // the command also works with members below the floor

	client      *client.Client      // set within withClient
	masters     *client.Shardmaster // set within withMasters
	masterAddrs []string
}

func (a *app) root() *cobra.Command {
	root := cli.Root(&cobra.Command{
		Use: "diskvctl",
		Long: `diskvctl inspects and manages a running diskv cluster.

Exit status: 0 success, 1 failure, 2 usage error, 3 key or config not found, 4 outcome of
a write or a change of members unknown, 5 change made, but shards still move or a new member
still catches up, 6 cluster unhealthy, 7 data differs or was left out, 8 data kept changing.`,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return a.environment(cmd) },
	})
	f := root.PersistentFlags()
	f.StringVar(&a.addr, "addr", "127.0.0.1:7379", "comma-separated `addresses` of any members, host:port or unix:/path (DISKV_ADDR)")
	f.StringVar(&a.options.User, "user", "", "`name` of the user, unless it is the default user (DISKV_USER)")
	f.StringVar(&a.passwordFile, "password-file", "", "`file` with the password (or the password itself in DISKV_PASSWORD)")
	f.BoolVar(&a.tls, "tls", false, "connect with TLS; each --tls-... flag implies it (DISKV_TLS)")
	f.StringVar(&a.tlsFiles.CA, "tls-ca-file", "", "PEM `file` with the CA certificate of the members (DISKV_TLS_CA_FILE)")
	f.StringVar(&a.tlsFiles.Cert, "tls-cert-file", "", "PEM `file` with a client certificate (DISKV_TLS_CERT_FILE)")
	f.StringVar(&a.tlsFiles.Key, "tls-key-file", "", "PEM `file` with its key (DISKV_TLS_KEY_FILE)")
	f.DurationVar(&a.timeout, "timeout", 10*time.Second, "time limit of a request (DISKV_TIMEOUT)")
	f.BoolVar(&a.JSON, "json", false, "print JSON (DISKV_JSON)")
	cli.GroupCommands(root, "Check a cluster", a.status(), a.top(), a.doctor(), a.scrub(), a.bench())
	cli.GroupCommands(root, "Set up and change a group", setupCommands{&a.Program}.root(), a.init(), a.member(), a.leader(), a.option(), a.spill(), a.upgrade())
	cli.GroupCommands(root, "Back up and restore", a.backup(), a.restore(), a.undoCommand())
	cli.GroupCommands(root, "Move from Redis", a.migrate(), memguard.KeepOutOfPods(a.importCommand()), memguard.KeepOutOfPods(a.compare()))
	cli.GroupCommands(root, "Read and write keys", a.get(), a.set(), a.append(), a.del(), a.scan(), a.changes())
	cli.GroupCommands(root, "Users, passwords and TLS", a.user(), a.resetPassword(), a.cert())
	cli.GroupCommands(root, "Sharding", a.cluster(), a.shard())
	cli.GroupCommands(root, "Kubernetes", a.kubernetes())
	root.AddCommand(a.VersionCommand())
	return root
}

// environment completes the common flags from the environment, and validates them.
func (a *app) environment(cmd *cobra.Command) error {
	a.WarnOfVariables(slices.Concat(cli.ToolSettings, cli.ServerSettings), a.env)
	if err := cli.Environment(cmd.Root().PersistentFlags(), a.env); err != nil {
		return err
	}
	if a.timeout <= 0 {
		return cli.Usage("--timeout %v: must be above 0", a.timeout)
	}
	return a.readPassword()
}
