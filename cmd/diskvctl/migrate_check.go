package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/migrate"
	"diskv/cmd/diskvctl/internal/preflight"
	"diskv/cmd/internal/cli"
	"diskv/internal/state/switchover"
	"diskv/internal/sys/input"
)

func (a *app) migrateCheck() *cobra.Command {
	var m preflight.Move
	cmd := &cobra.Command{
		Use: "check URL", Short: "List all obstacles to a move; change nothing", Args: cli.Arguments(1, 1),
		Long: `Compare the server at URL with the group at --addr: memory, keys, function libraries, commands in use,
settings, users, Sentinels, and what the way back cannot carry. Each member tries to connect to the server.
This reads every key once, and changes nothing. migrate start --help has the forms of the URL.

Exit status: 0 ready; 6 with a WARN, which applications would notice after the switch;
7 with a STOP, which also makes migrate start refuse. A check that gets no answer is a STOP.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := migrate.ParseURL(input.Clean(args[0]))
			if err != nil {
				return cli.Usage("URL: %w", err)
			}
			return a.withClient(cmd.Context(), func(context.Context) error { return a.checkInPhase(cmd.Context(), source, m) })
		},
	}
	cmd.Flags().BoolVar(&m.Overwrite, "overwrite", false, "check for a migrate start --overwrite")
	return cmd
}

// checkInPhase checks a move, and names the step that follows in its present phase.
func (a *app) checkInPhase(ctx context.Context, source migrate.Source, m preflight.Move) error {
	// A group that cannot tell its phase fails the checks of the group or of its members.
	now, _ := migrate.Run(ctx, a.client, migrate.Options{Timeout: a.timeout}, func(*migrate.Move, context.Context) error { return nil })
	phase := preflight.Finding{Check: "move", Verdict: preflight.Stop, Text: "it is in the phase " + now.Phase, Remedy: now.Next}
	follows := now.Phase == switchover.Following.String() || now.Phase == switchover.Returned.String()
	if !follows && now.Phase != "" && now.Phase != switchover.None.String() {
		phase.Text += ", which is past the check"
		return a.reportCheck(preflight.Report{phase}, "", "")
	}
	site, err := source.Locate(ctx, a.timeout)
	if err != nil {
		return err
	}
	m.AllProxied = now.Proxied > 0 && len(now.Direct) == 0
	report, err := a.checkMove(ctx, site, m)
	if err != nil {
		return err
	}
	switch {
	case !follows && m.Overwrite:
		return a.reportCheck(report, "ready for diskvctl migrate start --overwrite", "")
	case !follows || site.Primary != now.Source:
		return a.reportCheck(report, "ready for diskvctl migrate start", "")
	case now.Problem != "":
		phase.Text += ", but " + now.Problem
		report = append(report, phase)
	}
	return a.reportCheck(report, "ready in the phase "+now.Phase, "; next: "+now.Next)
}

// refuseObstacles is the check of migrate start. It goes on after warnings.
func (a *app) refuseObstacles(ctx context.Context, site migrate.Site, m preflight.Move, acceptUnknown bool) error {
	report, err := a.checkMove(ctx, site, m)
	if err != nil {
		return err
	}
	if acceptUnknown {
		report.AcceptUnknown()
	}
	if len(report.With(preflight.Stop)) > 0 {
		return a.reportCheck(report.With(preflight.Stop, preflight.Warn), "", "")
	}
	for _, f := range report.With(preflight.Warn) {
		a.Warnf("%s: %s", cli.Escape(f.Text), f.Remedy)
	}
	return nil
}

// checkMove completes m for the group at --addr, and checks it. It runs within withClient, but may take longer than --timeout.
func (a *app) checkMove(ctx context.Context, site migrate.Site, m preflight.Move) (_ preflight.Report, err error) {
	m.Start = site.Start()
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
	m.Members = m.Target.Hosts[:1]
	if len(groups) == 1 && len(groups[0].Members) > 1 {
		m.Members = groups[0].Members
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

// reportCheck prints a report. Without an obstacle, its last line begins with ready, and ends with next.
func (a *app) reportCheck(report preflight.Report, ready, next string) error {
	stops, warnings := len(report.With(preflight.Stop)), len(report.With(preflight.Warn))
	verdict, status := ready+next, cli.ExitOK
	switch {
	case stops > 0:
		verdict, status = fmt.Sprintf("not ready: %s and %s", cli.Count(stops, "obstacle"), cli.Count(warnings, "warning")), exitDifferent
	case warnings > 0:
		verdict, status = ready+", with "+cli.Count(warnings, "warning")+" to fix before the switch"+next, exitUnhealthy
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
