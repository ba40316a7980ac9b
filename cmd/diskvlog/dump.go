package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/datadir/inspect"
	"diskv/kv"
)

// dumpFlags has the flags of dump.
type dumpFlags struct {
	slots, key, session, since, until, colour string
	kinds                                     []string
	bytes                                     int
	follow                                    bool
}

func (a *app) dump() *cobra.Command {
	var d dumpFlags
	cmd := &cobra.Command{
		Use: "dump DIR|FILE", Short: "Print the records of a log or a snapshot", Args: cli.Arguments(1, 1),
		Long: `Print one record per line: its index and kind, and for log entries the ballot, slot,
leader time and commands, each with its user and client. The argument is a data directory,
its wal/, a segment or a snapshot file. A record must match all filters.

dump shows commands, not their effects. For what scripts and expiry did to a key, use history.

Kinds: ` + strings.Join(inspect.Kinds, ", ") + `.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.dumpPath(cmd.Context(), args[0], &d, cmd.Flags().Changed("key"))
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&d.slots, "slots", "", "only entries in slots `FIRST-LAST`; either end may be omitted")
	f.StringSliceVar(&d.kinds, "kind", nil, "only these comma-separated `kinds` of records")
	f.StringVar(&d.key, "key", "", "only commands that name this `key`, and flushes")
	f.StringVar(&d.session, "session", "", "only commands of this session `id`")
	f.StringVar(&d.since, "since", "", "only records from this leader `time` on, such as 2006-01-02T15:04:05Z")
	f.StringVar(&d.until, "until", "", "only records up to this leader `time`")
	f.IntVar(&d.bytes, "value-bytes", 40, "truncate each argument to this many bytes; -1 shows all")
	f.BoolVar(&d.follow, "follow", false, "keep printing new records, like tail -f")
	f.StringVar(&d.colour, "colour", "auto", "auto, always or never")
	return cmd
}

func (a *app) dumpPath(ctx context.Context, path string, d *dumpFlags, keyed bool) error {
	filter, err := d.filter(keyed)
	if err != nil {
		return err
	}
	hidesScripts := false
	filter.OnHiddenScript = func() { hidesScripts = true }
	_, terminal := cli.TerminalWidth(a.Out)
	colour := d.colour == "always" || d.colour == "auto" && terminal && os.Getenv("NO_COLOR") == ""
	out := bufio.NewWriter(a.Out)
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	visit := func(r *inspect.Record) error {
		var err error
		if a.JSON {
			err = encoder.Encode(r)
		} else {
			_, err = io.WriteString(out, r.Line(colour)+"\n")
		}
		if err == nil && d.follow {
			err = out.Flush()
		}
		return err
	}
	if d.follow {
		// An interrupt is the normal end, not a failure.
		following, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		err = inspect.Follow(following, path, filter, visit)
	} else {
		draw, remove := a.Progress()
		if terminal {
			draw, remove = nil, func() {}
		}
		err = a.dumpLocation(ctx, path, filter, draw, visit)
		remove()
	}
	err = cmp.Or(err, out.Flush())
	if hidesScripts {
		a.Warnf("--key has left out scripts that name other keys, but a script can also flush or change this one: diskvlog history --key shows their effects")
	}
	return err
}

// filter converts the flags to a filter.
func (d *dumpFlags) filter(keyed bool) (inspect.Filter, error) {
	f := inspect.Filter{Kinds: d.kinds, ValueBytes: d.bytes}
	var err error
	f.FirstSlot, f.LastSlot, err = slotRange(d.slots)
	if err != nil {
		return f, err
	}
	for _, k := range d.kinds {
		if !slices.Contains(inspect.Kinds, k) {
			return f, cli.Usage("--kind %q: must be one of %s", k, strings.Join(inspect.Kinds, ", "))
		}
	}
	if keyed {
		f.Key = []byte(d.key)
	}
	if d.session != "" {
		f.Session, err = kv.ParseSessionID([]byte(d.session))
		if err != nil {
			return f, cli.Usage("--session: %w", err)
		}
	}
	if !slices.Contains([]string{"auto", "always", "never"}, d.colour) {
		return f, cli.Usage("--colour %q: must be auto, always or never", d.colour)
	}
	f.Since, err = cli.Time("since", d.since)
	if err != nil {
		return f, err
	}
	f.Until, err = cli.Time("until", d.until)
	return f, err
}

// slotRange parses FIRST-LAST or a single number. Either end of the range may be missing.
func slotRange(s string) (first, last uint64, err error) {
	from, to, isRange := strings.Cut(s, "-")
	if !isRange {
		to = from
	}
	first, err1 := strconv.ParseUint(cmp.Or(from, "0"), 10, 64)
	last, err2 := strconv.ParseUint(cmp.Or(to, "0"), 10, 64)
	if err1 != nil || err2 != nil || first == 0 && from != "" || last == 0 && to != "" {
		return 0, 0, cli.Usage("--slots %q: must be FIRST-LAST, positive integers", s)
	}
	if last != 0 && first > last {
		return 0, 0, cli.Usage("--slots %q: FIRST is greater than LAST", s)
	}
	return first, last, nil
}
