package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/diskvctl/internal/undo/summary"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/cmd/internal/memguard"
)

const (
	// undoTimeout replaces the default of --timeout, because an undo keeps its group busy, and waits for the archive.
	undoTimeout = time.Minute
	// planLines is the length of a plan without its kinds of writes, unless its risks need more. shownWrites is the number of the selected writes in it.
	planLines, shownWrites = 25, 3
)

// undoRun is one run of undo.
type undoRun struct {
	*app
	from      string
	access    history.Access
	selection history.Flags
	how       undo.Options // without the selection and the callbacks
	yes       bool
	listed    int      // most findings of a reason to name
	repeated  []string // the given flags that the exact command needs too

	mu        sync.Mutex // guards the terminal
	removeBar func()
	summary   summary.Summary // of the findings that are not printed yet
	lines     int             // printed so far
	idle      bool            // the plan has no write
	closes    bool            // it ends the announcement of a mass deletion
	out       undone
}

// undone is the JSON output of undo. Without --yes, the report tells what an undo would do.
type undone struct {
	undo.Report
	Applied     bool             `json:"applied"`
	Command     string           `json:"command"`
	Writes      int              `json:"writes"`
	Commands    map[string]int   `json:"commands"`
	Discarded   int64            `json:"discarded"` // later writes
	Split       int64            `json:"split"`     // those of them that stay on other keys
	FirstWrites []*undo.Write    `json:"first_writes"`
	Skipped     int              `json:"skipped"` // writes of workers
	Kinds       []undo.WriteKind `json:"kinds"`
	Risks       []summary.Risk   `json:"risks"`
	Findings    []keyFinding     `json:"findings"`
	Offers      []undo.Offer     `json:"offers,omitempty"`
}

func (a *app) undoCommand() *cobra.Command {
	r := &undoRun{app: a, removeBar: func() {}}
	selecting := pflag.NewFlagSet("selection", pflag.ContinueOnError)
	r.selection.Add(selecting)
	cmd := &cobra.Command{
		Use: "undo --from LOCATION", Short: "Take writes back in the running cluster", Args: cli.Arguments(0, 0),
		Long: `Return keys to their values and deadlines from before some writes, while clients go on. Dropped indexes and
function libraries return too. Select the writes with --slot, or with --since and --until. diskvlog history lists
them. LOCATION is the archive, the directory of a member, or diskv://HOST:PORT for a running member.

Without --yes, undo only prints its plan, with its risks. A key that a client has changed since is a conflict:
it is left alone, and the exit status is 7. So are the other keys of its command, transaction or script, unless that
only removes. --merge returns the lost elements to a collection that is a conflict, such as a busy queue. --fields
returns the replaced fields of a hash. --into restores the former values under other names. After an interruption,
run the command that the plan has printed. It skips the keys that are done.

--kind deletion, --kind removal and --merge skip the pops, moves and acknowledgements of workers, unless --slot,
--client or --by names them. The log cannot always tell work from a mistake. So the plan lists each kind of write
in its range, and says whether it is selected. Each kind has a shape, which is the value for --include or --skip.

The user needs INFO, @transaction and the right to write the keys. For collections, it also writes diskv-import:*.`,
		Example: `  diskvctl undo --from /var/backups/diskv/archive --slot 18.1
  diskvctl undo --from diskv://10.0.0.1:7379 --since '10m ago' --by cron --prefix user: --yes
  diskvctl undo --from archive --since 10m --kind deletion --key queue:default --merge`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("timeout") {
				a.timeout = max(a.timeout, undoTimeout)
			}
			if err := r.checkFlags(cmd.Flags()); err != nil {
				return err
			}
			r.repeated = repeatedFlags(cmd.Flags(), selecting, "yes")
			r.how.Command = append([]string{"diskvctl undo"}, repeatedFlags(cmd.Flags(), selecting, decidingFlags...)...)
			if cmd.Flags().Changed("list") {
				r.summary.Named = r.listed
			}
			return r.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.from, "from", "", "`location` of the log")
	f.AddFlagSet(selecting)
	f.StringSliceVar(&r.how.Skip, "skip", nil, "leave out the writes of these `shapes`, which a plan lists")
	f.StringSliceVar(&r.how.Include, "include", nil, "take back the writes of these `shapes`, although they look like work, or are destructive writes of another --kind")
	r.access.AddFlags(f)
	f.BoolVar(&r.how.Merge, "merge", false, "return the lost elements to a collection that a client has changed since")
	f.BoolVar(&r.how.Fields, "fields", false, "return the replaced fields and scores that no client has written since, and keep the later writes of the others")
	f.StringVar(&r.how.End, "end", "", "for --merge: the `end` at which consumers take from a list, left or right (default: opposite to the later pushes)")
	f.StringVar(&r.how.Into, "into", "", "restore the former values under names with this `prefix`, and touch no existing key")
	f.BoolVar(&r.how.Partial, "partial", false, "allow a command, transaction or script to be undone in part; the plan says where that is needed")
	f.BoolVar(&r.how.Overwrite, "overwrite", false, "take the former value also of a key that a client has changed before the plan, and pass a gap in the log")
	f.BoolVar(&r.how.Force, "force", false, "let a full cache evict other keys; with --merge, accept that old and new jobs share ids")
	f.Var(&r.how.Preview, "previewed", "limit --overwrite and --force to the `state` that a plan has seen; its command has the value")
	f.BoolVar(&r.yes, "yes", false, "carry the plan out")
	f.IntVar(&r.listed, "list", 100, "name this many kinds of writes, and keys for each reason; without the flag, only --json names keys; all are counted")
	return memguard.Protect(cmd)
}

// checkFlags refuses flags that contradict each other.
func (r *undoRun) checkFlags(given *pflag.FlagSet) error {
	switch how := &r.how; {
	case given.Changed("into") && how.Into == "":
		return cli.Usage("--into is empty: give it a prefix, such as restored:")
	case how.Into != "" && (how.Merge || how.Overwrite || how.Partial):
		return cli.Usage("--into touches no existing key: leave out --merge, --overwrite and --partial")
	case how.Fields && (how.Into != "" || how.Overwrite):
		return cli.Usage("--fields writes in place, and keeps later writes: leave out --into and --overwrite")
	case slices.ContainsFunc(slices.Concat(how.Skip, how.Include), func(id string) bool { return !undo.IsShape(id) }):
		return cli.Usage("--skip and --include take shapes as a plan prints them, such as 3f9a1c07: run the undo without them to see those")
	case how.Merge && how.Overwrite:
		return cli.Usage("--merge keeps later writes, and --overwrite discards them: run the undo with --merge first")
	case given.Changed("end") && (!how.Merge || how.End != undo.Left && how.End != undo.Right):
		return cli.Usage("--end %q: must be left or right, and needs --merge", how.End)
	}
	return nil
}

// decidingFlags are those that a further plan chooses anew.
var decidingFlags = []string{"merge", "fields", "end", "into", "partial", "overwrite", "force", "previewed", "yes"}

// repeatedFlags returns the given flags as words for a shell, except those that select writes, and some others.
func repeatedFlags(given, selecting *pflag.FlagSet, except ...string) (words []string) {
	given.Visit(func(f *pflag.Flag) {
		if selecting.Lookup(f.Name) != nil || slices.Contains(except, f.Name) {
			return
		}
		for _, value := range cli.Values(f) {
			if f.Value.Type() != "bool" {
				words = append(words, "--"+f.Name, history.ShellWord(value))
			} else if value == "true" {
				words = append(words, "--"+f.Name)
			}
		}
	})
	return words
}

func (r *undoRun) run(ctx context.Context) error {
	selection, err := r.selection.Selection()
	switch {
	case err != nil:
		return err
	case r.from == "":
		return cli.Usage("--from is missing: name the archive, the directory of a member, or diskv://HOST:PORT")
	case !selection.HasStart():
		return cli.Usage("select the writes with --slot or --since; diskvlog history lists them")
	case r.listed < 0:
		return cli.Usage("--list %d: must not be negative", r.listed)
	}
	r.options.Connections = undo.Connections
	err = r.withClient(ctx, func(context.Context) error {
		r.access.Ask = func(ctx context.Context, addr string, args ...string) (client.Value, error) {
			ctx, cancel := r.limited(ctx)
			defer cancel()
			return r.client.Ask(ctx, addr, args...)
		}
		r.access.Applied = undo.AppliedSlots(r.client)
		r.access.Progress, r.removeBar = r.Progress()
		defer func() { r.removeBar() }()
		source, err := history.Open(ctx, r.from, r.access)
		if err != nil {
			return err
		}
		return r.undo(ctx, source, selection)
	})
	if err != nil && ctx.Err() != nil && !r.out.Applied {
		return errors.New("interrupted before the first write, so nothing has changed: to go on, repeat the command")
	}
	return err
}

func (r *undoRun) undo(ctx context.Context, source *history.Source, selection *history.Selection) error {
	var draw func(done, total int64)
	progress := func(done, total int64) {
		r.mu.Lock()
		defer r.mu.Unlock()
		draw(done, total)
	}
	o := r.how
	o.Selection = selection
	o.Timeout = r.timeout
	o.Found = r.found
	o.Progress = progress
	if strings.HasPrefix(r.from, history.MemberScheme) {
		o.OpenMember = func(ctx context.Context, addr string) (*history.Source, error) {
			return history.Open(ctx, history.MemberScheme+addr, r.access)
		}
	}
	u, err := undo.Select(ctx, r.client, source, o)
	r.removeBar()
	if err != nil {
		return err
	}
	if err := r.plan(ctx, u); err != nil {
		return fmt.Errorf("%w; nothing has changed", err)
	}
	if !r.yes {
		return r.conclude()
	}
	draw, r.removeBar = r.WriteProgress("key")
	planned := cli.Count(int(r.out.Restored+r.out.Merged+r.out.Deleted), "key")
	r.out.Applied = true
	r.out.Report, err = u.Apply(ctx)
	r.out.Discarded = u.Discarded()
	r.out.Split = u.Split()
	r.removeBar()
	r.printFindings(planLines)
	written := cli.Count(int(r.out.Restored+r.out.Merged+r.out.Deleted), "key")
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("interrupted: at least %d of %s are written, and the others still wait; nothing is lost, and no key returns twice: to continue, run %s",
			r.out.Restored+r.out.Merged+r.out.Deleted, planned, r.out.Command)
	}
	if errors.Is(err, undo.ErrMixesJobs) {
		return fmt.Errorf("%w (%s written so far)", err, written)
	}
	if err != nil {
		return fmt.Errorf("%w (%s written so far; to continue, run %s)", err, written, r.out.Command)
	}
	return r.conclude()
}

// plan prints the selected writes and what becomes of their keys.
func (r *undoRun) plan(ctx context.Context, u *undo.Undo) (err error) {
	o := &r.out
	o.Findings = []keyFinding{}
	o.Risks = []summary.Risk{}
	o.Skipped = u.Skipped()
	o.Writes, o.FirstWrites = u.Writes()
	for _, w := range o.FirstWrites[:min(o.Writes, shownWrites)] {
		r.say("undo %s  %s  %s  %s", w.Place(), undo.Date(w.Time), w.Author(), w.Command)
	}
	if more := o.Writes - shownWrites; more > 0 {
		r.say("and %s", cli.Count(more, "more write"))
	}
	o.Commands = u.Commands()
	o.Kinds = u.Kinds(r.listed)
	r.printKinds()
	o.Report, err = u.Plan(ctx)
	o.Discarded = u.Discarded()
	o.Split = u.Split()
	if err == nil {
		o.Offers = u.Offers()
		r.idle = !u.HasWrites()
		r.closes = u.EndsAnnouncement()
		for step := range u.Steps() {
			r.summary.AddStep(step)
		}
	}
	const lastLines = 2
	r.printFindings(planLines - r.lines - len(o.Offers) - lastLines)
	if err != nil && r.how.Force && r.how.Preview.IsSet() {
		return fmt.Errorf("%w; --force allows only what its preview has needed: for a new plan, leave out --previewed and --yes", err)
	}
	if err != nil {
		return err
	}
	if (r.how.Overwrite || r.how.Force) && !r.how.Preview.IsSet() {
		r.repeated = append(r.repeated, "--previewed", u.Seen().String())
	}
	o.Command = strings.Join(slices.Concat([]string{"diskvctl undo"}, r.repeated, u.Exact().Args(), []string{"--yes"}), " ")
	if r.yes {
		r.say("plan: %s; the exact command is: %s", o.actions(toDo), o.Command)
	}
	if r.yes && r.JSON { // a killed undo prints no result
		_, _ = fmt.Fprintf(cli.TextOnly(r.Err), "the exact command is: %s\n", o.Command)
	}
	return nil
}

// printKinds prints the kinds of writes in the range. They take no lines from the findings.
func (r *undoRun) printKinds() {
	lines := r.lines
	for _, kind := range r.out.Kinds {
		r.say("%v", kind)
	}
	r.lines = lines
}

// say prints a line of the output for people.
func (r *undoRun) say(format string, args ...any) {
	if !r.JSON {
		r.lines++
		r.Printf("%s\n", cli.Escape(fmt.Sprintf(format, args...)))
	}
}

// found counts a finding, and keeps it only if it is among the first ones of its reason.
func (r *undoRun) found(f undo.Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.summary.Add(f); n <= r.listed && f.Kind != "" {
		finding := findingOf(f.DB, f.Key, f.Text)
		finding.Kind = string(f.Kind)
		r.out.Findings = append(r.out.Findings, finding)
	}
}

// printFindings prints the findings since its last call, in some lines if their risks allow that.
func (r *undoRun) printFindings(lines int) {
	r.out.Risks = append(r.out.Risks, r.summary.Risks()...)
	for _, line := range r.summary.Lines(lines) {
		r.say("%s", line)
	}
	r.summary = summary.Summary{Named: r.summary.Named}
}

func (r *undoRun) printOffers() {
	for _, offer := range r.out.Offers {
		r.say("%s, run: %s", offer.Purpose, offer.Command)
	}
}

// conclude prints the result, and returns the exit status.
func (r *undoRun) conclude() error {
	o := &r.out
	err := r.Result(o, func() {
		if o.Applied {
			r.printOffers()
			r.say("%s", o.actions(didDo)+o.exceptions())
			return
		}
		r.say("would %s", o.actions(toDo)+o.exceptions())
		switch {
		case !r.idle:
			r.printOffers()
			r.say("nothing has changed; to do it, run: %s", o.Command)
		case r.closes:
			r.printOffers()
			r.say("nothing is left to restore; to end the announcement of the deletion, run: %s", o.Command)
		default:
			r.say("nothing has changed, and this plan has nothing to write")
			r.printOffers()
		}
	})
	if err == nil && (o.Conflicts+o.Refused+o.Unplanned+o.Split > 0 || o.Evicted > 0 && !r.how.Force) {
		err = cli.ExitError{Status: exitDifferent}
	}
	return err
}

// tense has the verbs for a plan or a result.
type tense struct{ restore, giveBack, merge, remove, discard string }

var toDo, didDo = tense{"restore", "return", "merge", "delete", "discard"}, tense{"restored", "returned", "merged", "deleted", "discarded"}

// actions describes the writes of the report.
func (o *undone) actions(t tense) string {
	text := t.restore + " " + cli.Count(int(o.Restored), "key")
	if o.Libraries > 0 {
		text += " and " + libraries(int(o.Libraries))
	}
	text += andIndexes(int(o.Indexes))
	if o.ReplacedFields > 0 {
		text += fmt.Sprintf(", and %s %s", t.giveBack, cli.Count(int(o.ReplacedFields), "replaced field"))
	}
	if o.Merged > 0 && (o.Elements > 0 || o.ReplacedFields == 0) {
		text += fmt.Sprintf(", and %s %s into %s", t.merge, cli.Count(int(o.Elements), "element"), cli.Count(int(o.Merged), "key"))
	}
	if o.Deleted > 0 {
		text += fmt.Sprintf(", and %s %s", t.remove, cli.Count(int(o.Deleted), "key"))
	}
	if o.Fields > 0 {
		text += fmt.Sprintf(", and %s %s", t.remove, cli.Count(int(o.Fields), "field"))
	}
	if o.Discarded > 0 {
		text += fmt.Sprintf(", and %s %s", t.discard, cli.Count(int(o.Discarded), "later write"))
	}
	if o.Split > 0 {
		text += fmt.Sprintf(", %d of them only in part", o.Split)
	}
	return text
}

// exceptions describes the rest of the report.
func (o *undone) exceptions() (text string) {
	add := func(n int64, noun, rest string) {
		if n > 0 {
			text += "; " + cli.Count(int(n), noun) + rest
		}
	}
	add(o.Done, "key", " already done")
	add(o.Expired, "key", " expired")
	add(o.Refused, "item", " refused")
	add(o.Unplanned, "key", " not restored as planned")
	add(o.MergedConflicts, "conflict", " merged, but undone only in part")
	add(o.Conflicts-o.MergedConflicts, "conflict", " left alone")
	add(o.Evicted, "key", " evicted meanwhile, so raise the memory limit")
	return text
}
