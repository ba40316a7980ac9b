package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/migrate"
	"diskv/cmd/diskvctl/internal/preflight"
	"diskv/cmd/internal/cli"
	"diskv/internal/state/upstream"
	"diskv/internal/sys/input"
)

func (a *app) migrate() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "migrate", Short: "Move from a live Redis or Valkey, and back",
		Long: `Move from a live Redis or Valkey to the group at --addr, and back. The group stores the
phase, so each command can be repeated after a break, from any machine.`,
	}, a.migrateCheck(), a.migrateStart(), a.migrateSwitch(), a.migrateBack(), a.migrateFinish(), a.migrateStatus())
}

func (a *app) migrateStart() *cobra.Command {
	var o migrate.Options
	var acceptUnknown bool
	cmd := &cobra.Command{
		Use: "start URL", Short: "Check the source, follow it, and wait until the group is current", Args: cli.Arguments(1, 1),
		Long: `Check the source, follow it, and wait until the group is current. The source does not change.

The URL names the primary, or its Sentinels and their master; then the group follows their
failovers. Its options are password-file, ca-file, cert-file and key-file, and for Sentinels
sentinel-user and sentinel-password-file. A later start may name another server.`,
		Example: `  diskvctl migrate start 'redis://10.0.0.1:6379?password-file=password'
  diskvctl migrate start redis+sentinel://10.0.0.1,10.0.0.2,10.0.0.3/mymaster`,
		RunE: a.withMove(&o, func(m *migrate.Move, ctx context.Context) error {
			return m.Start(ctx, func(ctx context.Context, site migrate.Site, copied bool) error {
				return a.refuseObstacles(ctx, site, preflight.Move{SkipData: copied, Overwrite: o.Overwrite}, acceptUnknown)
			})
		}),
	}
	cmd.Flags().BoolVar(&o.Overwrite, "overwrite", false, "replace the keys that the group has")
	cmd.Flags().BoolVar(&acceptUnknown, "accept-unknown", false, "go on although some checks got no answer")
	return cmd
}

func (a *app) migrateSwitch() *cobra.Command {
	const keepFlag = "keep-way-back"
	var o migrate.Options
	cmd := a.swapping(&o, (*migrate.Move).Switch, &cobra.Command{
		Use: "switch [URL]", Short: "Make the group the primary, and the old one its replica",
		Long: `Make the group the primary, and the old one its replica, without a full copy. The Sentinels of
the source start no failover from then on. The old primary gets a user that can only replicate.`,
	})
	keep := cmd.Flags().Bool(keepFlag, false, "until the move ends, refuse each write that the old primary could not load")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed(keepFlag) { // a repeated switch keeps the earlier choice
			o.Guarded = keep
		}
		return run(cmd, args)
	}
	return cmd
}

func (a *app) migrateBack() *cobra.Command {
	return a.swapping(&migrate.Options{}, (*migrate.Move).Back, &cobra.Command{
		Use: "back [URL]", Short: "Make the old primary the primary again",
		Long: `Make the old primary the primary again, and restore its settings and those of its Sentinels.
The group then follows it.`,
	})
}

// swapping completes a command that swaps the roles.
func (a *app) swapping(o *migrate.Options, step migrate.Command, cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.RunE = cli.Arguments(0, 1), a.withMove(o, step)
	cmd.Long += "\n\nA URL is only needed if the login or the TLS files differ from those of migrate start."
	cmd.Flags().StringVar(&o.Via, "via", "", "`address` under which the old primary reaches the group, such as a balancer (default: the leader's)")
	cmd.Flags().BoolVar(&o.Overwrite, "overwrite", false, "replace the data of an old primary that has stopped following the group")
	return cmd
}

func (a *app) migrateFinish() *cobra.Command {
	var o migrate.Options
	cmd := &cobra.Command{
		Use: "finish [URL]", Short: "End the move, and stay with diskv", Args: cli.Arguments(0, 1),
		Long: `End the move after a switch, and give up the way back. The group forgets the source and its
passwords, restores its rdb-dialect and replica-modules, and takes every kind of write.
Stop the old Sentinels and servers first. The URL is optional, as for migrate switch.`,
		RunE: a.withMove(&o, (*migrate.Move).Finish),
	}
	cmd.Flags().BoolVar(&o.Force, "force", false, "take writes without a switch, because Redis is lost; its last writes may be missing")
	return cmd
}

func (a *app) migrateStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status [URL]", Short: "Print the phase of the move, and the next step", Args: cli.Arguments(0, 1),
		RunE: a.withMove(&migrate.Options{}, func(*migrate.Move, context.Context) error { return nil }),
	}
}

// withMove returns the action of a command that takes a step of the move, and then prints its status. --timeout
// limits each request, but not a copy.
func (a *app) withMove(o *migrate.Options, step migrate.Command) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			source, err := migrate.ParseURL(input.Clean(args[0]))
			if err != nil {
				return cli.Usage("URL: %w", err)
			}
			o.Source = &source
		}
		return a.withClient(cmd.Context(), func(context.Context) error {
			o.Timeout = a.timeout
			o.Say = a.sayStep
			o.Warn = a.Warnf
			o.Progress = a.Progress
			o.Login = upstream.Login{User: a.options.User, Password: a.options.Password, TLS: a.options.TLS != nil}
			status, err := migrate.Run(cmd.Context(), a.client, *o, step)
			if err != nil {
				return err
			}
			return a.printMove(status)
		})
	}
}

func (a *app) sayStep(format string, args ...any) {
	_, _ = fmt.Fprintf(cli.TextOnly(a.Err), format+"\n", args...)
}

func (a *app) printMove(s migrate.Status) error {
	refused := ""
	if s.Guarded {
		refused = "the writes that the old primary could not load (--keep-way-back)"
	}
	rows := slices.Concat([][]string{
		{"phase", s.Phase}, {"writes", s.Writes}, {"refuses", refused}, {"source", s.Source}, {"sentinels", strings.Join(s.Sentinels, ", ")}, {"link", s.Link},
	}, clientRows(s), [][]string{{"problem", s.Problem}, {"next", s.Next}})
	rows = slices.DeleteFunc(rows, func(row []string) bool { return row[1] == "" })
	return a.Result(s, func() { a.Table(nil, rows) })
}

// clientRows describes who uses the source.
func clientRows(s migrate.Status) (rows [][]string) {
	const most = 20
	if s.Proxied > 0 {
		rows = append(rows, []string{"by proxy", cli.Count(s.Proxied, "connection")})
	}
	for _, c := range s.Direct[:min(len(s.Direct), most)] {
		rows = append(rows, []string{"direct", c.String()})
	}
	if len(s.Direct) > most {
		rows = append(rows, []string{"direct", fmt.Sprintf("%d more, which --json lists", len(s.Direct)-most)})
	}
	return rows
}
