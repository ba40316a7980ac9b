package main

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/resp"
	"diskv/internal/state/top"
)

func (a *app) top() *cobra.Command {
	t := &topRun{app: a, scanners: map[string]bool{}}
	cmd := &cobra.Command{
		Use: "top", Short: "Watch the load, and the keys, queues and programs behind it", Args: cli.Arguments(0, 0),
		Long: `Show the load of each member, the most frequent commands, and the newest slow commands
with their slowest stage. Then show the memory by prefix, the longest queues, the busiest
programs and the hottest keys. Keys need +scan, and programs need +client|list.

On a terminal the screen updates until you press q. Elsewhere, and with --json, top prints
one interval unless --count asks for more.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if t.interval <= 0 {
				return cli.Usage("--interval %v: must be above 0", t.interval)
			}
			if t.count < 0 {
				return cli.Usage("--count %d: must not be negative", t.count)
			}
			return a.withClient(cmd.Context(), func(context.Context) error { return t.run(cmd.Context()) })
		},
	}
	cmd.Flags().DurationVar(&t.interval, "interval", time.Second, "time between two updates")
	cmd.Flags().IntVar(&t.count, "count", 0, "print this `number` of intervals and exit")
	return cmd
}

// topRun is one run of top.
type topRun struct {
	app      *app
	interval time.Duration
	count    int
	last     *topReading     // nil before the first
	scanners map[string]bool // the addresses of the members that scan their keys
}

// topReading holds the counters of all members at one time.
type topReading struct {
	status *clusterStatus
	slow   []slowCommand
	tables *top.Report
}

func (t *topRun) run(ctx context.Context) error {
	first, err := t.next(ctx)
	if err != nil {
		return err
	}
	if t.count == 0 && !t.app.JSON {
		ctx, quit := context.WithCancel(ctx)
		defer quit()
		if s := openScreen(t.app.In, t.app.Out, quit); s != nil {
			defer s.close()
			return t.watch(ctx, s, first)
		}
	}
	t.awaitScan(ctx)
	for i := 0; i < max(t.count, 1) && sleep(ctx, t.interval); i++ {
		f, err := t.next(ctx)
		if err == nil {
			err = t.app.Result(f, func() { t.app.Printf("%s\n\n", strings.Join(f.lines(math.MaxInt), "\n")) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// watch updates the screen until ctx ends. It outlasts an outage of the cluster.
func (t *topRun) watch(ctx context.Context, s *screen, f *topFrame) error {
	for {
		err := s.draw(f.lines)
		if err != nil || !sleep(ctx, t.interval) {
			return err
		}
		f, err = t.next(ctx)
		if err != nil {
			f = &topFrame{Time: time.Now(), Next: "no answer, trying again: " + err.Error()}
		}
	}
}

// sleep waits for some time. It returns false if ctx ends.
func sleep(ctx context.Context, length time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(length):
		return true
	}
}

// next reads all members, and returns the changes since the last reading.
func (t *topRun) next(ctx context.Context) (*topFrame, error) {
	ctx, cancel := t.app.limited(ctx)
	defer cancel()
	seeds, before := t.app.addrs(), []member(nil)
	if t.last != nil {
		before = t.last.status.reachable()
		for _, m := range t.last.status.Groups[0].Members { // the member in --addr may fail
			if !slices.Contains(seeds, m.Address) {
				seeds = append(seeds, m.Address)
			}
		}
	}
	s, err := t.app.gather(ctx, seeds)
	if err != nil {
		return nil, err
	}
	s.assess()
	t.last = &topReading{status: s, slow: t.readCommands(ctx, s.reachable()), tables: t.readTables(ctx, s)}
	return t.last.since(before), nil
}

// readCommands adds the counts of commands to the INFO of members, and returns their slow
// commands. A member that fails or refuses contributes nothing.
func (t *topRun) readCommands(ctx context.Context, members []member) []slowCommand {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	slow := make([][]slowCommand, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() {
			// All counters of a rate must be of the same moment.
			if v, err := t.app.client.Ask(ctx, m.address, "INFO", "all"); err == nil {
				maps.Copy(m.info, resp.InfoFields(v.Str))
			}
			if v, err := t.app.client.Ask(ctx, m.address, "DISKV.SLOWLOG", strconv.Itoa(topRows)); err == nil {
				slow[i] = parseSlowLog(m.address, v)
			}
		})
	}
	asking.Wait()
	return slices.Concat(slow...)
}

func parseSlowLog(address string, reply client.Value) (out []slowCommand) {
	const at, took, args, stage = 1, 2, 3, 6
	for _, entry := range reply.Elems {
		if e := entry.Elems; len(e) > stage {
			c := slowCommand{Time: time.Unix(e[at].Int, 0), Address: address, Seconds: float64(e[took].Int) / 1e6, Stage: string(e[stage].Str)}
			for _, arg := range e[args].Elems {
				c.Args = append(c.Args, string(arg.Str))
			}
			out = append(out, c)
		}
	}
	return out
}
