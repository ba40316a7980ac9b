package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"diskv/internal/cli"
)

// finding is the result of one check, and an element of the JSON output of doctor.
type finding struct {
	Check  string `json:"check"`
	OK     bool   `json:"ok"`
	Text   string `json:"text"`
	Remedy string `json:"remedy,omitempty"` // empty exactly if OK

	strain float64 // orders the members within a check; the highest is the worst
}

func (a *app) doctor() *cobra.Command {
	return &cobra.Command{
		Use: "doctor", Short: "Check the disks, clocks, limits and versions of all members", Args: cli.Arguments(0, 0),
		Long: `Check all members, and print one line for each check. A warning names the worst member
and the remedy. The checks change nothing. Exit status 6: there is a warning.`,
		RunE: a.connected(func(ctx context.Context, _ []string) error {
			s, err := a.gather(ctx, a.addrs())
			if err != nil {
				return err
			}
			findings := examine(s)
			err = a.Result(findings, func() { a.printFindings(findings) })
			if err == nil && slices.ContainsFunc(findings, func(f finding) bool { return !f.OK }) {
				return cli.ExitError{Status: exitUnhealthy}
			}
			return err
		}),
	}
}

// reachable returns the members of all groups that have answered.
func (s *clusterStatus) reachable() (members []member) {
	for _, g := range s.Groups {
		members = append(members, g.probed...)
	}
	return slices.DeleteFunc(members, func(m member) bool { return m.err != nil })
}

// examine runs all checks.
func examine(s *clusterStatus) (findings []finding) {
	add := func(check string, f finding) {
		f.Check, f.OK = check, f.Remedy == ""
		findings = append(findings, f)
	}
	add("members", examineMembers(s))
	if members := s.reachable(); len(members) > 0 {
		add("disk sync", worstOf(members, examineSyncs))
		add("free space", worstOf(members, examineSpace))
		add("memory", worstOf(members, examineMemory))
		add("limits", worstOf(members, examineLimits))
		add("lost disks", examineLosses(s))
		add("certificate", worstOf(members, examineCertificate))
		add("clock", examineClocks(members))
		add("versions", examineVersions(members))
		add("archive", worstOf(members, examineArchive))
		add("source", worstOf(members, examineSource))
	}
	return findings
}

// worstOf checks each member, and returns the worst finding.
func worstOf(members []member, check func(*member) finding) (worst finding) {
	warnings, where := 0, ""
	for i := range members {
		f := check(&members[i])
		warns := f.Remedy != ""
		if i == 0 || warns && warnings == 0 || warns == (warnings > 0) && f.strain > worst.strain {
			worst, where = f, members[i].address
		}
		if warns {
			warnings++
		}
	}
	if warnings > 1 {
		where += fmt.Sprintf(", worst of %d", warnings)
	}
	worst.Text += " (" + where + ")"
	return worst
}

func (a *app) printFindings(findings []finding) {
	var rows [][]string
	for _, f := range findings {
		if f.OK {
			rows = append(rows, []string{"ok", f.Check, f.Text})
		} else {
			rows = append(rows, []string{"WARN", f.Check, f.Text + ": " + f.Remedy})
		}
	}
	a.Table(nil, rows)
}
