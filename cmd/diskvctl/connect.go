package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/sys/certs"
)

// addrs returns the addresses in --addr.
func (a *app) addrs() []string {
	return slices.DeleteFunc(cli.List(a.addr), func(s string) bool { return s == "" })
}

// limited returns a context that ends after --timeout.
func (a *app) limited(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, a.timeout, fmt.Errorf("timed out after %v (--timeout)", a.timeout))
}

// withClient connects to the cluster and calls f. The context of f ends after --timeout.
func (a *app) withClient(ctx context.Context, f func(context.Context) error) (err error) {
	ctx, cancel := a.limited(ctx)
	defer cancel()
	if a.tls || a.tlsFiles != (certs.Files{}) {
		a.options.TLS, err = a.tlsFiles.Load()
		if err != nil {
			return cli.UsageError{Err: err}
		}
	}
	a.options.FailFast = !a.retryConnect
	a.client, err = a.options.Open(ctx, a.addrs()...)
	if errors.Is(err, client.ErrLogin) && a.usesSecretOfPods() {
		a.client, err = a.openAsMember(ctx)
	}
	if err != nil {
		if errors.Is(err, client.ErrLogin) {
			return fmt.Errorf("%w (check --tls, --user, and --password-file or DISKV_PASSWORD)", err)
		}
		return explainCrowd(fmt.Errorf("%w (--addr %s)", err, a.addr))
	}
	defer a.client.Close()
	if !a.anyRelease {
		if err := a.checkFloor(ctx); err != nil {
			return err
		}
	}
	return f(ctx)
}

// acceptAnyRelease is the PreRun of the commands that show and end the state which [app.checkFloor] refuses.
func (a *app) acceptAnyRelease(*cobra.Command, []string) { a.anyRelease = true }

// checkFloor refuses members that are too old for this release. The first clear answer decides, so that a silent member
// delays no command. Without one, as for a user who may not send INFO, the command goes on.
func (a *app) checkFloor(ctx context.Context) error {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, min(probeTimeout, a.timeout/4))
	defer cancel()
	addrs := a.addrs()
	answers := make(chan member, len(addrs))
	for _, addr := range addrs {
		asking.Go(func() {
			v, err := a.client.Ask(ctx, addr, "INFO", "server", "diskv")
			answers <- member{address: addr, err: err, info: resp.InfoFields(v.Str)}
		})
	}
	for range addrs {
		m := <-answers
		if err := m.belowFloor(); err != nil {
			return err
		}
		if m.err == nil && !release.Lacks(m.info["feature_level"], release.Floor) {
			break
		}
	}
	return nil
}

// belowFloor returns the reason why this release cannot work with the member, with the next step, or nil.
func (m *member) belowFloor() error {
	problem, step := health.ReadInfo(m.info).BelowFloor()
	if problem == "" {
		return nil
	}
	return fmt.Errorf("%s %s: %s", m.address, problem, step)
}

// explainCrowd adds the next step to the refusal of a member without a free connection. err may be nil.
func explainCrowd(err error) error {
	if err == nil || !strings.Contains(err.Error(), health.NoConnections) {
		return err
	}
	return fmt.Errorf("%w: the member runs, but clients have taken all its connections, so name the other members in --addr too. %s", err, health.FreeConnections)
}

// connected returns the action of a command that runs within withClient.
func (a *app) connected(f func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return a.withClient(cmd.Context(), func(ctx context.Context) error { return f(ctx, args) })
	}
}

// withMasters is withClient with a connection to the shardmasters. --addr names them, or
// members of any group.
func (a *app) withMasters(ctx context.Context, f func(context.Context) error) error {
	return a.withClient(ctx, func(ctx context.Context) (err error) {
		a.masterAddrs, err = findMasters(a.probe(ctx, a.addrs()))
		if err != nil {
			return err
		}
		a.masters, err = a.client.OpenShardmaster(ctx, a.masterAddrs...)
		if err != nil {
			return fmt.Errorf("shardmasters: %w", err)
		}
		defer a.masters.Close()
		return f(ctx)
	})
}

// findMasters returns the addresses of the shardmasters from the INFO of
// members.
func findMasters(members []member) ([]string, error) {
	var failure error
	for _, m := range members {
		if m.err != nil {
			failure = errors.Join(failure, m.err)
			continue
		}
		switch m.info["service"] {
		case "shardmaster":
			return m.peers(), nil
		case "sharded":
			if list := m.info["shardmasters"]; list != "" {
				return cli.List(list), nil
			}
		default:
			failure = fmt.Errorf("%s: this group has no shardmasters: it owns every shard; diskvctl cluster create changes that", m.address)
		}
	}
	return nil, cmp.Or(explainCrowd(failure), errors.New("no member knows the shardmasters: pass their addresses as --addr"))
}
