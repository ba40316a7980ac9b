package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/bytesize"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/internal/state/top"
	"diskv/shard"
)

// Only a write seals a list, and each one only about 1 MiB. So spill repeats LTRIM key 0 -1, which removes nothing, and
// which a full group accepts. It keeps no state of its own, so a repetition goes on where the last run has stopped.

const spillSetting = "list-spill-bytes"

// spilledList is the JSON output of spill.
type spilledList struct {
	Length     int64 `json:"length"`
	Bytes      int64 `json:"bytes"`
	Sealed     int64 `json:"sealed_bytes"`
	SpillBytes int64 `json:"list_spill_bytes"`
}

// spilling is one run of spill.
type spilling struct {
	*app
	db             int
	key            string
	escaped, force bool
}

func (a *app) spill() *cobra.Command {
	s := spilling{app: a}
	c := &cobra.Command{
		Use: "spill KEY", Short: "Move a long list to disk, to free the memory of its group", Args: cli.Arguments(1, 1),
		Long: `Move the middle of a long list to disk, such as a queue whose workers have stopped.
Producers and workers may go on meanwhile. It is safe to interrupt and to repeat.

It sets values-on-disk yes in the group of the key, and list-spill-bytes unless that is set:
8 MiB, or less in a very small group. From then on, large values move to disk too, and so does
each list above that size when it gets a push. Until such a list is nearly empty, it refuses
` + health.LostCommands + `. Sidekiq and Celery run their jobs without these.
BullMQ needs LREM and LPOS, so do not use this in a group with long queues of BullMQ.

The other remedy is CONFIG SET max-list-bytes, which refuses pushes to a list above that size.
Without it, a queue can grow until the disk is full.

Exit status 3: the key does not exist. 6: the group still refuses writes.`,
		Example: `  diskvctl spill queue:default
  diskvctl spill --db 1 --escaped 'celery\x06\x163'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := s.readKey(args[0]); err != nil {
				return err
			}
			return a.withClient(cmd.Context(), func(context.Context) error { return s.run(cmd.Context()) }) // it may outlast --timeout
		},
	}
	c.Flags().IntVar(&s.db, "db", 0, "`number` of the database")
	c.Flags().BoolVar(&s.escaped, "escaped", false, `KEY has escapes such as \x06, as diskvctl top prints them`)
	c.Flags().BoolVar(&s.force, "force", false, "also move a list of BullMQ")
	return c
}

func (s *spilling) readKey(typed string) (err error) {
	if s.db < 0 {
		return cli.Usage("--db %d: must not be negative", s.db)
	}
	s.key = typed
	if !s.escaped {
		return nil
	}
	s.key, err = top.Unescape(typed)
	if err != nil {
		return cli.Usage(`KEY %q: with --escaped, write a byte as \x06, a backslash as \\, and a quote as \"`, typed)
	}
	return nil
}

func (s *spilling) run(ctx context.Context) error {
	l, threshold, err := s.check(ctx)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if _, err := s.ask(ctx, "CONFIG", "SET", "values-on-disk", "yes", spillSetting, fmt.Sprint(threshold)); err != nil {
		return err
	}
	l, err = s.seal(ctx, l)
	if err != nil {
		return fmt.Errorf("%w; no element is lost, and the same command goes on from here", err)
	}
	return s.report(ctx, l, threshold)
}

// check returns the list and its list-spill-bytes, or the reason why it cannot move to disk.
func (s *spilling) check(ctx context.Context) (l *top.List, threshold int64, err error) {
	if err := s.checkType(ctx); err != nil {
		return nil, 0, err
	}
	facts, err := s.facts(ctx)
	if err != nil {
		return nil, 0, err
	}
	if obstacle := facts.GroupObstacle(); obstacle != "" {
		return nil, 0, errors.New(obstacle)
	}
	l, err = s.describe(ctx)
	if err != nil {
		return nil, 0, err
	}
	threshold, err = s.setting(ctx, spillSetting)
	if err != nil {
		return nil, 0, err
	}
	threshold = cmp.Or(threshold, facts.SpillBytes())
	if l.BullMQ && !s.force {
		return nil, 0, errors.New("the list belongs to BullMQ, which needs LREM and LPOS to remove a job or to tell its state: " +
			"start its workers, raise --max-memory, or accept such errors with --force")
	}
	if l.Bytes <= threshold {
		return nil, 0, fmt.Errorf("the list has %s, and only one above %s moves to disk: look for a larger one with diskvctl top, or choose a lower size with CONFIG SET %s",
			bytesize.Format(l.Bytes), bytesize.Format(threshold), spillSetting)
	}
	if obstacle := facts.ListObstacle(l); obstacle != "" {
		return nil, 0, errors.New(obstacle)
	}
	return l, threshold, nil
}

func (s *spilling) checkType(ctx context.Context) error {
	v, err := s.do(ctx, client.Query("TYPE", s.key))
	if err != nil {
		return err
	}
	switch kind := string(v.Str); kind {
	case "list":
		return nil
	case "none":
		return fmt.Errorf("key %q in database %d: %w; diskvctl top shows the longest lists, and a name with escapes needs --escaped", s.key, s.db, errNotFound)
	default:
		return fmt.Errorf("key %q is a %s, and only a list can move to disk in parts: delete some of it, or raise --max-memory", s.key, kind)
	}
}

// setting returns a size among the settings of the group.
func (s *spilling) setting(ctx context.Context, name string) (int64, error) {
	v, err := s.ask(ctx, "CONFIG", "GET", name)
	if err != nil || len(v.Elems) != 2 {
		return 0, err
	}
	return strconv.ParseInt(string(v.Elems[1].Str), 10, 64)
}

// seal seals the list until its plain part stops shrinking, and returns its last description.
func (s *spilling) seal(ctx context.Context, l *top.List) (*top.List, error) {
	const idleRounds = 3 // the answer of a deposed leader may be old
	draw, remove := s.Progress()
	defer remove()
	least := l.Plain()
	for idle := 0; idle < idleRounds; {
		_, err := s.do(ctx, client.Update("LTRIM", s.key, "0", "-1"))
		if err != nil {
			return nil, err
		}
		l, err = s.describe(ctx)
		if err != nil {
			return nil, err
		}
		idle++
		if l.Plain() < least {
			least = l.Plain()
			idle = 0
		}
		draw(l.Sealed, l.Bytes)
	}
	return l, nil
}

// report prints the result, and fails unless the group takes writes.
func (s *spilling) report(ctx context.Context, l *top.List, threshold int64) error {
	facts, err := s.facts(ctx)
	if err != nil {
		return err
	}
	limit, err := s.setting(ctx, "max-list-bytes")
	if err != nil {
		return err
	}
	refusing := facts.Memory.Full || facts.Disk.Low
	err = s.Result(spilledList{l.Length, l.Bytes, l.Sealed, threshold}, func() {
		s.Printf("the group has values-on-disk yes and %s %d\n", spillSetting, threshold)
		s.Printf("the list %s has %s: %s go to disk, and %s stay in memory\n",
			health.NameOfList(l), cli.Count(int(l.Length), "element"), bytesize.Format(l.Sealed), bytesize.Format(l.Plain()))
		s.Printf("until they are nearly empty, lists above %s refuse %s\n", bytesize.Format(threshold), health.LostCommands)
		if !refusing {
			s.Printf("the group takes writes\n")
		}
	})
	switch {
	case err != nil:
		return err
	case refusing:
		return cli.ExitError{Status: exitUnhealthy, Err: errors.New("the group still refuses writes: diskvctl status has the next step")}
	case limit == 0:
		s.Warnf("no limit keeps a queue from filling the disk: choose one with CONFIG SET max-list-bytes")
	case l.Bytes > limit:
		s.Warnf("the list still takes no pushes, because max-list-bytes is %s: raise it with CONFIG SET", bytesize.Format(limit))
	}
	return nil
}

func (s *spilling) facts(ctx context.Context) (*health.Facts, error) {
	v, err := s.ask(ctx, "INFO")
	return health.ReadInfo(resp.InfoFields(v.Str)), err
}

func (s *spilling) describe(ctx context.Context) (*top.List, error) {
	ctx, cancel := s.limited(ctx)
	defer cancel()
	query := client.Query(top.Command, top.OneList, fmt.Sprint(s.db), s.key)
	query.Key = len(query.Args) - 1
	v, err := s.client.Do(ctx, query)
	if err != nil {
		return nil, err
	}
	l := new(top.List)
	return l, json.Unmarshal(v.Str, l)
}

// do executes a command in the database of the list.
func (s *spilling) do(ctx context.Context, cmd client.Command) (client.Value, error) {
	ctx, cancel := s.limited(ctx)
	defer cancel()
	cmd.DB = s.db
	return s.client.Do(ctx, cmd)
}

// ask sends a command to the leader of the group that has the list.
func (s *spilling) ask(ctx context.Context, words ...string) (client.Value, error) {
	ctx, cancel := s.limited(ctx)
	defer cancel()
	groups, err := s.client.Groups(ctx)
	if err != nil {
		return client.Value{}, err
	}
	id := shard.Of([]byte(s.key))
	for _, g := range groups {
		if slices.ContainsFunc(g.Shards, func(r shard.Range) bool { return r.First <= id && id <= r.Last }) {
			return s.client.Ask(ctx, g.Leader, words...)
		}
	}
	return client.Value{}, errors.New("no group serves the key: see diskvctl status")
}

// findLargestLists asks the leader of each group that is short of memory. A scan of many keys may take longer than status waits,
// but then goes on for its next run.
func (a *app) findLargestLists(ctx context.Context, groups []groupStatus) {
	const scanWait = 3 * time.Second
	ctx, cancel := context.WithTimeout(ctx, scanWait)
	defer cancel()
	lists := parallel(len(groups), func(i int) *top.List {
		leader := groups[i].seen.Leader
		if !groups[i].Serves || leader.Facts == nil || leader.Facts.Shardmaster || !leader.Facts.Memory.Short() {
			return nil
		}
		return a.largestList(ctx, leader.Address)
	})
	for i, l := range lists {
		groups[i].seen.LargestList = l
	}
}

// largestList returns the result of a member's newest scan that ends before ctx, or nil.
func (a *app) largestList(ctx context.Context, address string) (l *top.List) {
	for {
		var r top.Report
		v, err := a.client.Ask(ctx, address, top.Command, top.WithKeys)
		if err != nil || json.Unmarshal(v.Str, &r) != nil {
			return l
		}
		l = r.LargestList
		if r.Scan == nil || r.Scan.Progress == nil || !sleep(ctx, pollInterval) {
			return l
		}
	}
}
