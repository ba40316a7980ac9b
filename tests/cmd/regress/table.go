package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// column is one measure in the table. It has a cell for each build.
type column struct {
	title  string
	always bool // a recorded outcome has it too
	of     func(outcome) int64
}

var columns = []column{
	{"slots", true, func(o outcome) int64 { return o.slots }},
	{"log, kB", true, func(o outcome) int64 { return o.logBytes / 1000 }},
	{"CPU, ms", false, func(o outcome) int64 { return o.cpu.Milliseconds() }},
	{"elapsed, ms", false, func(o outcome) int64 { return o.elapsed.Milliseconds() }},
	{"peak, MiB", false, func(o outcome) int64 { return o.peak / mib }},
}

// cellWidth fits six digits and a space.
const cellWidth = 7

// printTable prints a line for each case.
func printTable(out io.Writer, rows []row) {
	var releases []string
	nameWidth := len("program")
	for _, r := range rows {
		nameWidth = max(nameWidth, len(r.name))
		for _, o := range r.releases {
			releases = append(releases, o.build)
		}
	}
	slices.SortFunc(releases, compareReleases)
	releases = slices.Compact(releases)

	printLine := func(name, setting, last string, cells func(c column, builds []string) string) {
		line := fmt.Sprintf("%-*s  %-13s", nameWidth, name, setting)
		for _, c := range columns {
			builds := []string{presentName}
			if c.always || rows[0].live {
				builds = slices.Concat(releases, builds)
			}
			line += fmt.Sprintf(" |%*s", max(len(builds)*cellWidth, len(c.title)+1), cells(c, builds))
		}
		_, _ = fmt.Fprintln(out, strings.TrimRight(line+" | "+last, " "))
	}
	printLine("", "", "", func(c column, _ []string) string { return c.title })
	printLine("program", "setting", "verdict", func(_ column, builds []string) string {
		return alignCells(builds, func(build string) string { return build })
	})
	for _, r := range rows {
		printLine(r.name, r.setting.String(), verdict(r.findings), func(c column, builds []string) string {
			return alignCells(builds, func(build string) string { return c.cell(r, build) })
		})
	}
}

func alignCells(builds []string, cell func(build string) string) (text string) {
	for _, build := range builds {
		text += fmt.Sprintf("%*s", cellWidth, cell(build))
	}
	return text
}

func (c column) cell(r row, build string) string {
	for _, o := range slices.Concat(r.releases, []outcome{r.now}) {
		if o.build != build {
			continue
		}
		if o.failed() && c.of(o) == 0 { // a failed run has only a peak
			return "fails"
		}
		return fmt.Sprint(c.of(o))
	}
	return "-"
}

// verdict returns the findings of a case in a few words.
func verdict(findings []finding) string {
	var words []string
	for _, f := range findings {
		if word := fmt.Sprintf("%s: %s", f.status, f.aspect); !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	if len(words) == 0 {
		return "ok"
	}
	return strings.Join(words, ", ")
}

// sections has the headings of the findings. The most urgent come last, where the reader looks.
var sections = []struct {
	status  status
	heading string
}{
	{accepted, "Accepted costs"},
	{known, "Known regressions"},
	{unconfirmed, "Not seen in every attempt"},
	{gone, "Listed, but gone"},
	{worse, "New regressions"},
}

// printFindings explains each verdict of the table, and sums them up.
func printFindings(out io.Writer, rows []row) {
	for _, section := range sections {
		if lines := explain(rows, section.status); len(lines) > 0 {
			_, _ = fmt.Fprintf(out, "\n%s:\n%s\n", section.heading, strings.Join(lines, "\n"))
		}
	}
	var names []string
	for _, r := range rows {
		names = append(names, r.name)
	}
	result := "no new regression"
	if worse := worsePrograms(rows); len(worse) > 0 {
		result = "WORSE: " + strings.Join(worse, ", ")
	}
	_, _ = fmt.Fprintf(out, "\nprograms: %d, cases: %d, %s\n", len(slices.Compact(names)), len(rows), result)
}

// explain returns the lines for the findings of a status. Those with the same reason stand below it.
func explain(rows []row, s status) (lines []string) {
	reason := ""
	for _, r := range rows {
		for _, f := range r.findings {
			if f.status != s {
				continue
			}
			if f.reason != reason {
				reason = f.reason
				lines = append(lines, "  "+reason)
			}
			lines = append(lines, fmt.Sprintf("    %v, %s: %s", r.testCase, f.aspect, f.text))
		}
	}
	return lines
}

// worsePrograms returns the names of the programs with a new regression.
func worsePrograms(rows []row) (names []string) {
	for _, r := range rows {
		if slices.ContainsFunc(r.findings, func(f finding) bool { return f.status == worse }) {
			names = append(names, r.name)
		}
	}
	return slices.Compact(names)
}

// printPrograms prints the programs of the cases, each with its settings.
func printPrograms(out io.Writer, cases []testCase) {
	for i, c := range cases {
		if i == 0 || cases[i-1].name != c.name {
			_, _ = fmt.Fprintf(out, "%-32s %4d MiB  %v\n", c.name, c.memoryLimit()/mib, c.on)
		}
	}
}
