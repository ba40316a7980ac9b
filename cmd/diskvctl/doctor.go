package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
)

// finding is the result of one check, and an element of the JSON output of doctor.
type finding struct {
	Check   string `json:"check"`
	OK      bool   `json:"ok"`
	Unknown bool   `json:"unknown,omitempty"` // it has found no fault, but lacks the answer of some member
	Text    string `json:"text"`
	Remedy  string `json:"remedy,omitempty"` // empty exactly if OK
}

func (f finding) warns() bool { return !f.OK && !f.Unknown }

func (a *app) doctor() *cobra.Command {
	return &cobra.Command{
		Use: "doctor", Short: "Check the disks, clocks, limits and versions of all members", Args: cli.Arguments(0, 0),
		Long: `Check all members, and print one line for each check. A warning names the worst finding
and the remedy. A check that lacks the answer of a member shows "?". The checks change
nothing. Exit status 6: there is a warning.`,
		RunE: a.connected(func(ctx context.Context, _ []string) error {
			s, err := a.gather(ctx, a.addrs())
			if err != nil {
				return err
			}
			s.Differences = a.compareSetups(ctx, s.Groups)
			a.addSpeeds(ctx, s.reachable())
			findings := examine(s)
			err = a.Result(findings, func() { a.printFindings(findings) })
			if err == nil && slices.ContainsFunc(findings, finding.warns) {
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

// addSpeeds lets the members measure command-time-limit, and adds the results to their INFO.
func (a *app) addSpeeds(ctx context.Context, members []member) {
	speeds := parallel(len(members), func(i int) map[string]string {
		v, _ := a.client.Ask(ctx, members[i].address, "INFO", "speed") // the check names a member without a result
		return resp.InfoFields(v.Str)
	})
	for i, speed := range speeds {
		maps.Copy(members[i].info, speed)
	}
}

// examine returns a line for each check: the most urgent finding of the judge, or else a reading.
func examine(s *clusterStatus) (lines []finding) {
	observed, members := s.observed(), s.reachable()
	found, silent := health.Judge(observed), s.silent()
	add := func(check, reading string) {
		line := finding{Check: check, OK: true, Text: reading}
		own := slices.DeleteFunc(slices.Clone(found), func(f *health.Finding) bool { return f.Check != check || f.Severity == health.Note })
		switch {
		case len(own) > 0:
			line = warningOf(own)
		case len(silent) > 0:
			line = line.unknownFor(silent, "See diskvctl status.")
		}
		lines = append(lines, line)
	}
	add(health.CheckMembers, readMembers(s))
	if len(members) == 0 {
		return lines
	}
	_, clocks := observed.ClockSkew()
	add(health.CheckSyncs, worstOf(members, readSyncs))
	add(health.CheckSpace, worstOf(members, readSpace))
	add(health.CheckMemory, worstOf(members, readMemory))
	add(health.CheckLimits, worstOf(members, readLimits))
	add(health.CheckLosses, "none within a day, as far as the running members have seen")
	add(health.CheckCertificate, worstOf(members, readCertificate))
	add(health.CheckClock, clocks)
	add(health.CheckVersions, members[0].info["diskv_version"]+" on "+cli.Count(len(members), "member"))
	add(health.CheckArchive, worstOf(members, readArchive))
	add(health.CheckSource, worstOf(members, readSource))
	return append(lines, timeLimitOf(s))
}

// silent returns the addresses of the members that have not answered.
func (s *clusterStatus) silent() (addresses []string) {
	for _, g := range s.Groups {
		for _, m := range g.probed {
			if m.err != nil {
				addresses = append(addresses, m.address)
			}
		}
	}
	return addresses
}

func warningOf(found []*health.Finding) finding {
	f := finding{Check: found[0].Check, Text: found[0].Problem(), Remedy: found[0].Remedy()}
	if len(found) > 1 {
		f.Text += fmt.Sprintf(" (1 of %d findings)", len(found))
	}
	return f
}

func (f finding) unknownFor(addresses []string, remedy string) finding {
	return finding{Check: f.Check, Unknown: true, Text: f.Text + "; unknown for " + strings.Join(addresses, ", "), Remedy: remedy}
}

// timeLimitOf tells the time that command-time-limit means on the slowest member.
func timeLimitOf(s *clusterStatus) finding {
	var measured []member
	var others []string
	for _, g := range s.Groups {
		for _, m := range g.probed {
			if m.info["command_time_limit_real_ms"] != "" {
				measured = append(measured, m)
			} else if g.Standing != "shardmasters" {
				others = append(others, m.address)
			}
		}
	}
	f := finding{Check: "time limit", OK: true, Text: "not measured"}
	if len(measured) > 0 {
		f.Text = worstOf(measured, readTimeLimit)
	}
	if len(others) > 0 {
		return f.unknownFor(others, "A member measures it once its group has formed.")
	}
	return f
}

func (a *app) printFindings(findings []finding) {
	var rows [][]string
	for _, f := range findings {
		switch {
		case f.OK:
			rows = append(rows, []string{"ok", f.Check, f.Text})
		case f.Unknown:
			rows = append(rows, []string{"?", f.Check, f.Text})
		default:
			rows = append(rows, []string{"WARN", f.Check, f.Text + ". " + f.Remedy})
		}
	}
	a.Table(nil, rows)
}
