package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/input"
	"diskv/internal/sys/respconn"
	"diskv/server/transport"
)

// readPassword lets the client try both readings of the password, because a group that
// release 0.1 formed has the literal one.
func (a *app) readPassword() (err error) {
	a.password, err = cli.Password(a.passwordFile, a.env)
	if err != nil {
		return err
	}
	if a.password.Err != nil {
		a.Warnf("all of its content counts as the password, because %v", a.password.Err)
	}
	a.options.Password = cmp.Or(a.password.Meant, a.password.Literal)
	if a.options.Password != a.password.Literal {
		a.options.FallbackPassword = a.password.Literal
	}
	return nil
}

func (a *app) resetPassword() *cobra.Command {
	var secretFile string
	cmd := &cobra.Command{
		Use: "reset-password ADDRESS", Short: "Replace a lost password, with the cluster secret", Args: cli.Arguments(1, 1),
		Long: `Give the default user all permissions, and the password of --password-file as its only one.
The cluster secret replaces the login. ADDRESS is any member of the group, as in --peers.
Restart a single node with --cluster-secret-file first.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.Environment(cmd.LocalFlags(), a.env); err != nil {
				return err
			}
			secret, err := cli.ClusterSecret(secretFile, a.env)
			switch {
			case err != nil:
				return err
			case a.password.Err != nil:
				return cli.UsageError{Err: a.password.Err}
			case a.options.User != "" && a.options.User != acl.Default:
				return cli.Usage("--user %s: this command resets only the default user, which can then send ACL SETUSER", a.options.User)
			case secret.Source == "" || a.options.Password == "" || slices.Contains(transport.Secret(secret.Meant+"\n"+secret.Literal).Lines(), transport.Secret(a.options.Password)):
				return cli.Usage("give the members' --cluster-secret-file, and a --password-file with the new password")
			}
			edit := "ACL SETUSER default on allkeys allchannels allcommands resetpass #" + acl.Hash(a.options.Password)
			if err := a.sendAsMember(cmd.Context(), args[0], secret, edit); err != nil {
				return fmt.Errorf("reset the password: %w", err)
			}
			return a.Line(map[string]any{"ok": true}, "the default user of this group has the new password and all permissions")
		},
	}
	cmd.Flags().StringVar(&secretFile, "cluster-secret-file", "", "`file` with the secret of the members (or the secret itself in DISKV_CLUSTER_SECRET)")
	return cmd
}

// sendAsMember proves the secret to a member, and sends one command, whose words have no spaces.
func (a *app) sendAsMember(ctx context.Context, addr string, secret input.Secret, line string) error {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	conn, err := a.dialAsMember(ctx, addr, secret)
	if err != nil {
		return err
	}
	defer conn.Close()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	var reply resp.Value
	err = respconn.Send(conn, strings.Fields(line))
	if err == nil {
		reply, err = resp.NewReplyReader(conn, resp.ReplyOptions{}).ReadReply()
	}
	if err != nil {
		return cli.ExitError{Status: exitUnknown, Err: fmt.Errorf("no reply from %s, so repeat the command: %w", addr, err)}
	}
	return reply.Err()
}

// dialAsMember connects to a member, and proves the secret.
func (a *app) dialAsMember(ctx context.Context, addr string, secret input.Secret) (_ net.Conn, err error) {
	var credentials transport.Credentials
	if a.tls || a.tlsFiles != (certs.Files{}) {
		credentials.Certificates, err = a.tlsFiles.Follow(slog.New(slog.DiscardHandler))
		if err != nil {
			return nil, cli.UsageError{Err: err}
		}
	}
	present := func(reading string) (net.Conn, error) {
		socket, err := transport.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
		defer stop()
		credentials.Secret = transport.Secret(reading)
		return credentials.Present(ctx, socket, addr)
	}
	first := cmp.Or(secret.Meant, secret.Literal)
	conn, err := present(first)
	if err != nil && first != secret.Literal {
		conn, err = present(secret.Literal) // of a group that release 0.1 formed
	}
	if err != nil && secret.Err != nil {
		return nil, fmt.Errorf("%w; %w", err, secret.Err)
	}
	return conn, err
}
