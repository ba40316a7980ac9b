package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/kube"
	"diskv/cmd/internal/cli"
	"diskv/internal/health"
	"diskv/internal/sys/pod"
)

func (a *app) init() *cobra.Command {
	return &cobra.Command{
		Use: "init ADDRESS", Short: "Form a new group", Args: cli.Arguments(1, 1),
		Long: `Form a new group. ADDRESS is any of its members. All members must be running and empty;
the command waits up to --timeout for them to start.

Run it once, by hand, never from a unit file or start script: a member whose disk is not
mounted also looks empty.`,
		PreRun: func(_ *cobra.Command, args []string) {
			a.addr, a.retryConnect = args[0], true
			if _, inPod := pod.At(a.addr); inPod {
				a.timeout += kube.FormingAge
			}
		},
		RunE: a.connected(a.form),
	}
}

// form implements init.
func (a *app) form(ctx context.Context, addrs []string) error {
	if _, inPod := pod.At(addrs[0]); inPod {
		a.awaitFormingAge(ctx, addrs[0])
	}
	m, err := a.orderForming(ctx, addrs[0])
	if err != nil {
		return err
	}
	return a.Line(map[string]any{"cluster": m.info["cluster_id"], "members": len(m.peers())},
		"the group has formed: %s, cluster %s", cli.Count(len(m.peers()), "member"), m.info["cluster_id"])
}

// awaitFormingAge waits until an empty member has reached [kube.FormingAge], or has a group.
func (a *app) awaitFormingAge(ctx context.Context, address string) {
	a.poll(ctx, "waiting", func() string {
		switch m := a.probe(ctx, []string{address})[0]; {
		case m.role() == "unreachable":
			return m.failure()
		case m.role() == "forming" && m.number("uptime_in_seconds") < uint64(kube.FormingAge.Seconds()):
			return fmt.Sprintf("in the first %v of a pod, only the chart's job forms its group", kube.FormingAge)
		}
		return ""
	})
}

// orderForming tells a member to form its group, waits until all members are ready, and returns that member.
func (a *app) orderForming(ctx context.Context, address string) (m member, err error) {
	a.poll(ctx, "waiting", func() string {
		_, err = a.client.Ask(ctx, address, "DISKV.INIT")
		if reply, ok := errors.AsType[client.ErrorReply](err); ok && reply.Code() == "TRYAGAIN" {
			return strings.TrimPrefix(reply.Error(), "TRYAGAIN ")
		}
		return ""
	})
	if err != nil {
		return m, err
	}
	for {
		m = a.probe(ctx, []string{address})[0]
		if m.ready() {
			if group := a.probeGroup(ctx, m); allUp(voters(group)) {
				return m, nil
			}
		}
		select {
		case <-ctx.Done():
			return m, errors.Join(errors.New("the group is forming but not ready yet: see diskvctl status"), m.err)
		case <-time.After(pollInterval):
		}
	}
}

// allUp reports whether each member is ready, as far as diskvctl can see it.
func allUp(members []member) bool {
	for i := range members {
		if !members[i].ready() && assess(members).Members[i].State != health.Hidden {
			return false
		}
	}
	return true
}
