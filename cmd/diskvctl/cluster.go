package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/verdict"
	"diskv/shard"
)

// creation turns a plain group into the first group of a sharded cluster.
type creation struct {
	*app
	shardmasters []string
	dryRun       bool
	force        bool
	wait         time.Duration
}

func (a *app) cluster() *cobra.Command {
	cr := &creation{app: a}
	create := &cobra.Command{
		Use: "create SHARDMASTER...", Short: "Turn a plain group into the first group of a sharded cluster", Args: cli.Arguments(1, shard.MaxServers), RunE: cr.run,
		Long: `Turn the running group at --addr into the first group of a sharded cluster. This cannot be undone.
List all members of new shardmasters, separated by spaces or commas. No member restarts, and no
connection closes. A proxy cannot serve a cluster, so none may be connected. diskvctl shard join
then adds further groups.

The command first reports what a sharded cluster would refuse. It is safe to repeat. At a group
that it has converted before, it stores new addresses of the same shardmasters.`,
		Example: "  diskvctl --addr 10.0.0.1:7379 cluster create --dry-run 10.0.0.7:7378 10.0.0.8:7378 10.0.0.9:7378",
	}
	f := create.Flags()
	f.SortFlags = false
	f.BoolVar(&cr.dryRun, "dry-run", false, "show the report and the plan without changing anything")
	f.DurationVar(&cr.wait, "wait", time.Minute, "how long to wait for leaders, and for the shardmasters to confirm the group")
	f.BoolVar(&cr.force, "force", false, "go on despite recent commands that the cluster will refuse, or a member that times out")
	return cli.Parent(&cobra.Command{
		Use: "cluster", Short: "Make a sharded cluster from a plain group", Long: "Make a sharded cluster from a plain group.",
	}, create)
}

func (cr *creation) run(cmd *cobra.Command, args []string) error {
	cr.shardmasters = cli.List(strings.Join(args, ","))
	if err := shard.CheckServers(cr.shardmasters); err != nil {
		return cli.Usage("shardmasters: %w", err)
	}
	if cr.wait <= 0 {
		return cli.Usage("--wait %v: must be above 0", cr.wait)
	}
	return cr.withClient(cmd.Context(), func(request context.Context) error {
		p, err := cr.plan(request)
		if err != nil {
			return err
		}
		if !cr.JSON {
			cr.printReport(p)
		}
		err = cr.refusal(p)
		if err == nil && !cr.dryRun {
			err = cr.convert(cmd.Context(), p)
		}
		if err != nil && !cr.JSON {
			return err
		}
		return cmp.Or(err, cr.Result(p, func() { cr.printOutcome(p) }))
	})
}

// refusal returns the reason against a plan, also in a dry run.
func (cr *creation) refusal(p *creationPlan) error {
	switch {
	case len(p.Obstacles) > 0:
		return fmt.Errorf("nothing was changed: remove %s first", cli.Count(len(p.Obstacles), "obstacle"))
	case len(p.Refused) > 0 && !cr.force:
		return errors.New("nothing was changed, because a sharded cluster would refuse recent commands: give their keys a common {tag}, and use only database 0 and no DISKV.SLOT; " +
			"CONFIG RESETSTAT at each member then clears the list (--force overrides)")
	case len(p.silent) > 0 && !cr.force:
		return fmt.Errorf("nothing was changed, because the reads at %s are unknown: repeat the command when all members answer (--force overrides)", strings.Join(p.silent, ", "))
	}
	return nil
}

// convert repeats DISKV.CLUSTER CREATE at the leader until the shardmasters have confirmed the group.
func (cr *creation) convert(ctx context.Context, p *creationPlan) (err error) {
	ctx, cancel := context.WithTimeout(ctx, cr.wait)
	defer cancel()
	command := append([]string{"DISKV.CLUSTER", "CREATE"}, cr.shardmasters...)
	state, done := cr.poll(ctx, "waiting", func() string {
		request, cancel := cr.limited(ctx)
		defer cancel()
		answers := parallel(len(p.reached), func(i int) error {
			_, err := cr.client.Ask(request, p.reached[i], command...)
			if err == nil || refusedForGood(err) {
				cancel() // another member may be silent
			}
			return err
		})
		if i := slices.IndexFunc(answers, func(err error) bool { return err == nil || refusedForGood(err) }); i >= 0 {
			err = answers[i]
			return ""
		}
		leader := slices.IndexFunc(answers, func(err error) bool { return verdict.CodeOf(err) == verdict.TryAgain })
		if leader < 0 {
			return "the group has no reachable leader"
		}
		return replyText(answers[leader])
	})
	switch {
	case !done:
		return cli.ExitError{Status: exitUnsettled, Err: fmt.Errorf("not finished after %v: %s; repeat the command", cr.wait, state)}
	case err != nil:
		return errors.New(replyText(err))
	}
	p.Done = true
	return nil
}

// refusedForGood reports whether an error is a reply that a repetition would not change.
func refusedForGood(err error) bool {
	reply, ok := errors.AsType[client.ErrorReply](err)
	return ok && !verdict.InvitesRetry(reply.Code()) && reply.Code() != verdict.Moved
}

// replyText returns the text of an error reply without its code, or that of another error.
func replyText(err error) string {
	if reply, ok := errors.AsType[client.ErrorReply](err); ok {
		return strings.TrimPrefix(string(reply), reply.Code()+" ")
	}
	return err.Error()
}

func (cr *creation) printReport(p *creationPlan) {
	for _, obstacle := range p.Obstacles {
		cr.Printf("obstacle: %s\n", obstacle)
	}
	if len(p.Refused) > 0 {
		cr.Printf("A sharded cluster would refuse these commands of the last %d hours:\n", int(recent.Hours()))
		var rows [][]string
		for _, m := range p.Refused {
			ago := (time.Duration(m.AgeMillis) * time.Millisecond).Round(time.Second)
			rows = append(rows, []string{m.Command, fmt.Sprint(m.Calls), ago.String() + " ago", m.Reason, strings.Join(m.Example, " ")})
		}
		cr.Table([]string{"COMMAND", "CALLS", "LAST", "REASON", "EXAMPLE"}, rows)
	}
	for _, note := range p.Notes {
		cr.Printf("note: %s\n", note)
	}
}

func (cr *creation) printOutcome(p *creationPlan) {
	masters := strings.Join(cr.shardmasters, ",")
	switch {
	case cr.dryRun && p.Sharded:
		cr.Printf("dry run: group %d is sharded already, and would store %s as the addresses of its shardmasters\n", p.Group, masters)
	case cr.dryRun:
		cr.Printf("dry run: the shardmasters at %s would create config 1, with all %d shards at group %d (%s)\n",
			masters, shard.Count, p.Group, strings.Join(p.Servers, ","))
		cr.Printf("dry run: the group would then adopt that config; no key moves, and no member restarts\n")
	default:
		cr.Printf("group %d is the first group of the sharded cluster with the shardmasters %s\n", p.Group, masters)
		if len(p.Servers) == 1 {
			cr.Printf("Add --shardmasters %s to the command line of this node. Without it, the node would begin an empty plain store after a lost disk.\n", masters)
		}
		cr.Printf("To add a group, start its members with --shardmasters %s and another --group, and run diskvctl init and diskvctl shard join.\n", masters)
	}
}
