package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/sys/certs"
)

// login has the flags for a running member. They and their variables are those of diskvctl.
type login struct {
	flags        *pflag.FlagSet
	options      client.Options
	passwordFile string
	tls          bool
	tlsFiles     certs.Files
	timeout      time.Duration
}

func (l *login) addFlags(to *pflag.FlagSet) {
	f := pflag.NewFlagSet("login", pflag.ContinueOnError)
	f.SortFlags = false
	f.StringVar(&l.options.User, "user", "", "for diskv://: `name` of the user that logs in (DISKV_USER); to select writes, use --by")
	f.StringVar(&l.passwordFile, "password-file", "", "`file` with its password (or the password itself in DISKV_PASSWORD)")
	f.BoolVar(&l.tls, "tls", false, "connect with TLS; each --tls-... flag implies it (DISKV_TLS)")
	f.StringVar(&l.tlsFiles.CA, "tls-ca-file", "", "PEM `file` with the CA certificate of the members (DISKV_TLS_CA_FILE)")
	f.StringVar(&l.tlsFiles.Cert, "tls-cert-file", "", "PEM `file` with a client certificate (DISKV_TLS_CERT_FILE)")
	f.StringVar(&l.tlsFiles.Key, "tls-key-file", "", "PEM `file` with its key (DISKV_TLS_KEY_FILE)")
	f.DurationVar(&l.timeout, "timeout", 10*time.Second, "time limit of a request (DISKV_TIMEOUT)")
	l.flags = f
	to.AddFlagSet(f)
}

// checkUnused refuses --user for a location without a login, because its writer has meant --by.
func (l *login) checkUnused() error {
	if l.options.User != "" {
		return cli.Usage("--user is the login at %sHOST:PORT: to select the writes of a user, give --by", history.MemberScheme)
	}
	return nil
}

// connect logs in at the member of a location.
func (l *login) connect(ctx context.Context, location string) (*client.Client, error) {
	addr, err := history.MemberAddress(location)
	if err != nil {
		return nil, cli.UsageError{Err: err}
	}
	if err := l.complete(); err != nil {
		return nil, err
	}
	ctx, cancel := l.limited(ctx)
	defer cancel()
	c, err := l.options.Open(ctx, addr)
	if errors.Is(err, client.ErrLogin) {
		return nil, fmt.Errorf("%w (check --tls, --user, and --password-file or DISKV_PASSWORD)", err)
	}
	return c, err
}

// complete fills the options from the flags and the environment.
func (l *login) complete() error {
	if err := cli.Environment(l.flags, os.LookupEnv); err != nil {
		return err
	}
	if l.timeout <= 0 {
		return cli.Usage("--timeout %v: must be above 0", l.timeout)
	}
	password, err := cli.Password(l.passwordFile, os.LookupEnv)
	if err != nil {
		return err
	}
	l.options.Password = cmp.Or(password.Meant, password.Literal)
	if l.options.Password != password.Literal {
		l.options.FallbackPassword = password.Literal
	}
	if l.tls || l.tlsFiles != (certs.Files{}) {
		l.options.TLS, err = l.tlsFiles.Load()
		if err != nil {
			return cli.UsageError{Err: err}
		}
	}
	l.options.FailFast = true
	l.options.DialTimeout, l.options.StallTimeout = l.timeout, l.timeout
	return nil
}

func (l *login) limited(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, l.timeout, fmt.Errorf("timed out after %v (--timeout)", l.timeout))
}

// asker returns [client.Client.Ask] with the time limit.
func (l *login) asker(c *client.Client) func(context.Context, string, ...string) (client.Value, error) {
	return func(ctx context.Context, addr string, args ...string) (client.Value, error) {
		ctx, cancel := l.limited(ctx)
		defer cancel()
		return c.Ask(ctx, addr, args...)
	}
}
