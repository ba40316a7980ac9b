package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/migrate"
	"diskv/cmd/diskvctl/internal/preflight"
	"diskv/cmd/internal/cli"
	"diskv/internal/sys/input"
)

func (a *app) migrateCheck() *cobra.Command {
	return &cobra.Command{
		Use: "check URL", Short: "List all obstacles to a move; change nothing", Args: cli.Arguments(1, 1),
		Long: `Compare the server at URL with the group at --addr: memory, keys, function libraries, commands in use,
settings, users, Sentinels, and what the way back cannot carry. This reads every key once, and
changes nothing. migrate start --help has the forms of the URL.

Exit status: 0 ready; 6 with a WARN, which applications would notice after the switch;
7 with a STOP, which also makes migrate start refuse. A check that gets no answer is a STOP.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := migrate.ParseURL(input.Clean(args[0]))
			if err != nil {
				return cli.Usage("URL: %w", err)
			}
			return a.withClient(cmd.Context(), func(context.Context) error {
				site, err := source.Locate(cmd.Context(), a.timeout)
				if err != nil {
					return err
				}
				report, err := a.checkMove(cmd.Context(), site, false)
				if err != nil {
					return err
				}
				return a.reportCheck(report)
			})
		},
	}
}

// refuseObstacles is the check of migrate start. It goes on after warnings.
func (a *app) refuseObstacles(ctx context.Context, site migrate.Site, copied, acceptUnknown bool) error {
	report, err := a.checkMove(ctx, site, copied)
	if err != nil {
		return err
	}
	if acceptUnknown {
		report.AcceptUnknown()
	}
	if len(report.With(preflight.Stop)) > 0 {
		return a.reportCheck(report.With(preflight.Stop, preflight.Warn))
	}
	for _, f := range report.With(preflight.Warn) {
		a.Warnf("%s: %s", cli.Escape(f.Text), f.Remedy)
	}
	return nil
}

// checkMove checks a move to the group at --addr. It runs within withClient, but may take longer than --timeout.
func (a *app) checkMove(ctx context.Context, site migrate.Site, skipData bool) (_ preflight.Report, err error) {
	m := preflight.Move{SkipData: skipData}
	if s := site.Sentinels; s.Master != "" {
		m.Sentinels = &preflight.Sentinels{Master: s.Master, User: s.Login.User, Password: s.Login.Password}
	}
	m.Source, err = site.Login.Address(site.Primary)
	if err != nil {
		return nil, err
	}
	m.Target, err = a.remoteAddress(a.addr)
	if err != nil {
		return nil, err
	}
	limited, cancel := a.limited(ctx)
	defer cancel()
	groups, err := a.client.Groups(limited)
	if err != nil {
		return nil, err
	}
	if len(groups) == 1 && len(groups[0].Members) > 1 {
		m.Target.Hosts = slices.Concat(m.Target.Hosts, groups[0].Members)
	}
	draw, remove := a.CountProgress("key")
	defer remove()
	m.Client = a.client
	m.Timeout = a.timeout
	m.Progress = draw
	return preflight.Check(ctx, m)
}

// printCheck prints findings of checkMove.
func (a *app) printCheck(report preflight.Report) {
	var rows [][]string
	for _, f := range report {
		if f.Remedy != "" {
			f.Text += ": " + f.Remedy
		}
		rows = append(rows, []string{string(f.Verdict), f.Check, cli.Escape(f.Text)})
	}
	a.Table(nil, rows)
}

func (a *app) reportCheck(report preflight.Report) error {
	stops, warnings := len(report.With(preflight.Stop)), len(report.With(preflight.Warn))
	verdict, status := "ready for diskvctl migrate start", cli.ExitOK
	switch {
	case stops > 0:
		verdict, status = fmt.Sprintf("not ready: %s and %s", cli.Count(stops, "obstacle"), cli.Count(warnings, "warning")), exitDifferent
	case warnings > 0:
		verdict, status = verdict+", with "+cli.Count(warnings, "warning")+" to fix before the switch", exitUnhealthy
	}
	err := a.Result(report, func() {
		a.printCheck(report)
		a.Printf("%s\n", verdict)
	})
	if err == nil && status != cli.ExitOK {
		err = cli.ExitError{Status: status}
	}
	return err
}
