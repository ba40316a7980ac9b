package main

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/datadir/inspect"
)

func (a *app) stat() *cobra.Command {
	return &cobra.Command{
		Use: "stat DIR", Short: "Print statistics of the commands in a log", Args: cli.Arguments(1, 1),
		Long: "Print the sizes of batches and commands, the write throughput, and the most frequent commands and keys.",
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := examine(cmd.Context(), a, args[0], replayable.Stat)
			if err != nil {
				return err
			}
			return a.Result(s, func() { a.printStats(s) })
		},
	}
}

func (a *app) printStats(s *inspect.Stats) {
	if s.Batches == 0 {
		a.Printf("no batches: nothing was written since the last snapshot\n")
		return
	}
	a.Printf("commands: %d (%d in sessions), batches: %d\n", s.Commands, s.Sessions, s.Batches)
	for _, h := range []struct {
		title string
		of    *inspect.Histogram
	}{{"commands per batch", &s.CommandsPerBatch}, {"bytes per batch", &s.BytesPerBatch}, {"bytes per command", &s.BytesPerCommand}} {
		if h.of.Count == 0 {
			continue
		}
		rows := []row{}
		for _, b := range h.of.Buckets() {
			label := fmt.Sprintf("%d-%d", b.From, b.To)
			if b.From == b.To {
				label = fmt.Sprint(b.From)
			}
			rows = append(rows, row{label, b.Count, fmt.Sprint(b.Count)})
		}
		a.chart(fmt.Sprintf("%s: mean %.1f, max %d", h.title, float64(h.of.Sum)/float64(h.of.Count), h.of.Max), rows)
	}
	rows := []row{}
	for i, n := range s.Timeline.Counts {
		at := s.Timeline.First.Add(time.Duration(i) * s.Timeline.Width)
		rows = append(rows, row{at.Format("2006-01-02 15:04:05"), n, fmt.Sprintf("%.1f", float64(n)/s.Timeline.Width.Seconds())})
	}
	a.chart(fmt.Sprintf("commands per second, in intervals of %s (UTC)", s.Timeline.Width), rows)
	a.chart("commands by name", commandRows(s.Names))
	title := "most written keys"
	if !s.Exact {
		title += fmt.Sprintf(" (counts may be up to %d too low)", s.Missed)
	}
	a.chart(title, counted(s.Keys))
}

// commandRows gives the bookkeeping of the members the label that it has in a dump.
func commandRows(names []inspect.Counted) []row {
	rows := counted(names)
	for i := range rows {
		if rows[i].label == "ORIGIN" {
			rows[i].label = "(internal)"
		}
	}
	return rows
}

func counted(all []inspect.Counted) []row {
	var rows []row
	for _, n := range all {
		rows = append(rows, row{n.Name.String(), n.Count, fmt.Sprint(n.Count)})
	}
	return rows
}

// row is one bar.
type row struct {
	label string
	n     uint64
	text  string
}

// chart draws horizontal bars under a title.
func (a *app) chart(title string, rows []row) {
	if len(rows) == 0 {
		return
	}
	width := 40
	if columns, ok := cli.TerminalWidth(a.Out); ok {
		width = min(max(columns-40, 10), 80)
	}
	most, label, text := uint64(1), 0, 0
	for _, r := range rows {
		most, label, text = max(most, r.n), max(label, len(r.label)), max(text, len(r.text))
	}
	a.Printf("\n%s\n", title)
	for _, r := range rows {
		length := int(math.Ceil(float64(r.n) / float64(most) * float64(width)))
		line := fmt.Sprintf("  %*s  %*s  %s", label, r.label, text, r.text, strings.Repeat("#", length))
		a.Printf("%s\n", strings.TrimRight(line, " "))
	}
}
