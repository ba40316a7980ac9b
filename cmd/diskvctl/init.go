package main

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/internal/cli"
)

func (a *app) init() *cobra.Command {
	return &cobra.Command{
		Use: "init ADDRESS", Short: "Form a new group", Args: cli.Arguments(1, 1),
		Long: `Form a new group. ADDRESS is any of its members. All members must be running and empty;
the command waits up to --timeout for them to start.

Run it once, by hand, never from a unit file or start script: a member whose disk is not
mounted also looks empty.`,
		PreRun: func(_ *cobra.Command, args []string) { a.addr, a.retryConnect = args[0], true },
		RunE:   a.connected(a.form),
	}
}

// form tells a member to form its group, and waits until all members are ready.
func (a *app) form(ctx context.Context, addrs []string) (err error) {
	a.poll(ctx, "waiting", func() string {
		_, err = a.client.Ask(ctx, addrs[0], "DISKV.INIT")
		if reply, ok := errors.AsType[client.ErrorReply](err); ok && reply.Code() == "TRYAGAIN" {
			return strings.TrimPrefix(reply.Error(), "TRYAGAIN ")
		}
		return ""
	})
	if err != nil {
		return err
	}
	for {
		m := a.probe(ctx, addrs)[0]
		if peers := m.peers(); m.ready() && allUp(voters(a.probeGroup(ctx, m))) {
			return a.Line(map[string]any{"cluster": m.info["cluster_id"], "members": len(peers)},
				"the group has formed: %s, cluster %s", cli.Count(len(peers), "member"), m.info["cluster_id"])
		}
		select {
		case <-ctx.Done():
			return errors.Join(errors.New("the group is forming but not ready yet: see diskvctl status"), m.err)
		case <-time.After(pollInterval):
		}
	}
}

// allUp reports whether each member is ready, as far as diskvctl can see it.
func allUp(members []member) bool {
	for i := range members {
		if !members[i].ready() && !hidden(members, i) {
			return false
		}
	}
	return true
}
