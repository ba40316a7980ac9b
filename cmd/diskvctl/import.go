package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"diskv/cmd/diskvctl/internal/importer"
	"diskv/cmd/diskvctl/internal/remote"
	"diskv/cmd/internal/cli"
	"diskv/internal/bytesize"
	"diskv/internal/health"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/input"
)

// importTimeout replaces the default of --timeout, because an import keeps its target busy.
const importTimeout = time.Minute

// importRun is one run of import.
type importRun struct {
	*app
	importer.Options
	listed             int // most conflicts to show
	sourceDB, targetDB int // remote.AllDatabases without the flag

	draw       func(done, total int64)
	removeBar  func()
	conflicts  int
	mayUseDisk bool // the target could turn on values-on-disk
	out        imported
}

// imported is the JSON output of import.
type imported struct {
	importer.Report
	Check       bool         `json:"check"`
	Free        *int64       `json:"free_memory,omitempty"`  // of the target, in a check
	LackingDisk int64        `json:"lacking_disk,omitempty"` // in a check of a target with values-on-disk
	Evicted     int64        `json:"evicted"`                // by the target during the import
	Findings    []keyFinding `json:"findings"`
}

func (a *app) importCommand() *cobra.Command {
	r := &importRun{app: a, sourceDB: remote.AllDatabases, targetDB: remote.AllDatabases}
	cmd := &cobra.Command{
		Use: "import SOURCE", Short: "Copy the data of a Redis or Valkey into the cluster", Args: cli.Arguments(1, 1),
		Long: `Copy all keys, functions and indexes of a Redis or Valkey into the cluster. SOURCE is one of these:

  dump.rdb           an RDB file, also compressed; - reads standard input
  appendonlydir      an append-only directory, or a single append-only file
  redis://HOST:PORT  a running server or cluster; compare --help has the whole form of the URL

A key that the cluster has already stays as it is, unless you give --replace. After a break, run
the same command again; add --replace if the source has changed since. Every key that is left out
is named, and the exit status is then 7.

Each database keeps its number. To import only one, give --source-db or a URL with its number.
--target-db then gives it another number. Function libraries belong to no database, and are always copied.`,
		Example: `  diskvctl import dump.rdb
  diskvctl import dump.rdb --source-db 0 --target-db 3
  diskvctl import redis://10.0.0.1:6379/2 --target-db 0`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("timeout") {
				a.timeout = max(a.timeout, importTimeout)
			}
			return r.run(cmd.Context(), args[0])
		},
	}
	f := cmd.Flags()
	f.BoolVar(&r.Check, "check", false, "change nothing; report the needed memory and the keys that would be left out")
	f.BoolVar(&r.Replace, "replace", false, "overwrite keys, function libraries and indexes that the cluster has already")
	f.Func("source-db", "import only the database with this `number`", databaseFlag(&r.sourceDB))
	f.Func("target-db", "put that database into this `number` (default: its own)", databaseFlag(&r.targetDB))
	f.IntVar(&r.listed, "list", 100, "most conflicts with existing keys to print; all are counted")
	return cmd
}

func databaseFlag(db *int) func(string) error {
	return func(text string) error {
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return errors.New("give the number of a database, such as 0")
		}
		*db = int(n)
		return nil
	}
}

// chooseDatabase sets the option Only, after the source has been opened.
func (r *importRun) chooseDatabase() error {
	switch {
	case r.targetDB != remote.AllDatabases && r.sourceDB == remote.AllDatabases:
		return cli.Usage("--target-db takes one database of the source: name it with --source-db")
	case r.targetDB != remote.AllDatabases:
		r.Only = &importer.Database{Source: r.sourceDB, Target: r.targetDB}
	case r.sourceDB != remote.AllDatabases:
		r.Only = &importer.Database{Source: r.sourceDB, Target: r.sourceDB}
	}
	return nil
}

func (r *importRun) run(ctx context.Context, name string) error {
	source, release, err := r.openSource(ctx, name)
	if err != nil {
		return err
	}
	defer release()
	if err := r.chooseDatabase(); err != nil {
		return err
	}
	r.options.Connections = importer.Connections
	connected := false
	err = r.withClient(ctx, func(context.Context) error {
		connected = true
		return r.intoCluster(ctx, source)
	})
	if !connected && r.Check && !errors.As(err, new(cli.UsageError)) && ctx.Err() == nil {
		r.Warnf("the check cannot know the limits and the keys of the target: %v", err)
		err = r.copy(ctx, source, nil)
		if err == nil {
			err = r.print()
		}
	}
	return err
}

// openSource also selects the kind of the progress bar, and takes the database of a URL.
func (r *importRun) openSource(ctx context.Context, name string) (source importer.Source, release func(), err error) {
	r.draw, r.removeBar = r.Progress()
	if input.Clean(name) == "-" {
		if in, isFile := r.In.(*os.File); isFile && term.IsTerminal(int(in.Fd())) {
			return nil, nil, cli.Usage("SOURCE is -, but standard input is a terminal: pipe a file into it")
		}
		return importer.FromStream("standard input", r.In, r.draw), func() {}, nil
	}
	if !remote.IsURL(input.Clean(name)) {
		path := name
		if !input.InUse(name) {
			path, err = input.Path(name)
			if err != nil {
				return nil, nil, cli.Usage("SOURCE: %w", err)
			}
		}
		source, err = importer.FromPath(path, r.draw)
		if errors.Is(err, fs.ErrNotExist) && strings.Contains(path, ":") {
			err = errors.New("SOURCE is no file: for a server, write redis://HOST:PORT") // the text may have a password
		}
		return source, func() {}, err
	}
	address, err := r.locate(ctx, "SOURCE", name)
	if err != nil {
		return nil, nil, err
	}
	if min(address.DB, r.sourceDB) != remote.AllDatabases && address.DB != r.sourceDB {
		return nil, nil, cli.Usage("SOURCE names database %d, and --source-db names %d: omit one of them", address.DB, r.sourceDB)
	}
	r.sourceDB = max(r.sourceDB, address.DB)
	address.DB = r.sourceDB
	server, err := remote.Open(ctx, address, r.timeout)
	if err != nil {
		return nil, nil, err
	}
	r.draw, r.removeBar = r.CountProgress("key")
	return importer.FromServer(server, r.draw), server.Close, nil
}

func (r *importRun) intoCluster(ctx context.Context, source importer.Source) error {
	address, err := r.remoteAddress(r.addr)
	if err != nil {
		return err
	}
	groups, err := r.client.Groups(ctx)
	if err == nil && len(groups) == 1 { // for the time after a failover
		address.Hosts = append(address.Hosts, groups[0].Members...)
	}
	reader, err := remote.Open(ctx, address, r.timeout)
	if err != nil {
		return err
	}
	defer reader.Close()
	target, err := importer.NewTarget(ctx, r.client, reader, r.timeout)
	if err != nil {
		return err
	}
	before, errBefore := target.Memory(ctx)
	if err := r.copy(ctx, source, target); err != nil {
		return err
	}
	after, err := target.Memory(ctx)
	switch {
	case err != nil || errBefore != nil:
		r.Warnf("the memory of the target is unknown: %v", cmp.Or(errBefore, err))
	case r.Check:
		r.out.Free = new(after.Free(&r.out.Report))
		r.out.LackingDisk = after.LackingDisk(&r.out.Report)
		r.mayUseDisk = slices.ContainsFunc(after.Groups, (*health.Facts).MayUseDisk)
	default:
		r.out.Evicted = max(after.Evicted-before.Evicted, 0)
	}
	return r.print()
}

func (r *importRun) copy(ctx context.Context, source importer.Source, target *importer.Target) (err error) {
	r.Found = r.found
	r.out.Check = r.Check
	r.out.Findings = []keyFinding{}
	r.out.Report, err = importer.Run(ctx, source, target, r.Options)
	r.removeBar()
	if target.SealsLists() {
		r.out.Sparable += r.out.Sealable
		r.out.Sealable = 0
	}
	if err != nil && !r.Check && r.out.Imported > 0 {
		return fmt.Errorf("%w (%s imported so far; the same command continues, with --replace if the source has changed)", err, cli.Count(int(r.out.Imported), "key"))
	}
	return err
}

// found prints a finding at once, so that no number of them fills the memory.
func (r *importRun) found(f importer.Finding) {
	finding := findingOf(f.DB, f.Key, f.Text)
	finding.Library, finding.Kind = f.Library, "note"
	if f.Omitted {
		finding.Kind = "left out"
	}
	if f.Conflict {
		finding.Kind = "conflict"
		r.conflicts++
		if r.conflicts > r.listed {
			return
		}
	}
	if r.JSON {
		r.out.Findings = append(r.out.Findings, finding)
		return
	}
	r.removeBar()
	r.Printf("%s: %s\n", finding.Kind, cli.Escape(finding.String()))
}

func (r *importRun) print() error {
	o := &r.out
	tooLarge := o.Free != nil && o.Memory > *o.Free
	err := r.Result(o, func() {
		r.printKeyFindings(nil, int64(r.conflicts-max(r.listed, 0)))
		r.Printf("%s\n", o.summary())
		switch {
		case tooLarge:
			r.Printf("the data needs %s, but the target has only %s of free memory: raise its --max-memory\n", bytesize.Format(o.Memory), bytesize.Format(*o.Free))
		case o.LackingDisk > 0:
			r.Printf("the data needs %s, and the target lacks %s of disk space for it: free some, or enlarge its disks\n", bytesize.Format(o.Memory), bytesize.AtLeast(o.LackingDisk))
		case o.Free != nil:
			r.Printf("the data needs %s, and the target has %s of free memory\n", bytesize.Format(o.Memory), bytesize.Format(*o.Free))
		case o.Check:
			r.Printf("the data needs %s, and so a --max-memory of %s\n", bytesize.Format(o.Memory), bytesize.AtLeast(max(sizing.Needed(o.Memory, release.Current), sizing.LeastHeld)))
		case o.Evicted > 0:
			r.Printf("the target has evicted %s meanwhile: raise its --max-memory, and repeat the import\n", cli.Count(int(o.Evicted), "key"))
		}
		matters := tooLarge && r.mayUseDisk || o.Free == nil && o.Memory > cold.DefaultMinData
		if matters && sizing.GainsFromDisk(o.Memory, o.Sparable) {
			r.Printf("after %s, it needs only %s of memory\n", health.TurnOnValues, bytesize.Format(o.Memory-o.Sparable))
		}
		if (tooLarge || o.Free == nil) && sizing.GainsFromDisk(o.Memory-o.Sparable, o.Sealable) {
			r.Printf("after %s, it needs only %s of memory, but its long lists refuse LREM and some other commands, which BullMQ needs\n",
				importer.TurnOnSealing, bytesize.Format(o.Memory-o.Sparable-o.Sealable))
		}
	})
	if err == nil && (tooLarge || o.LackingDisk > 0 || o.Conflicts+o.Omitted+o.Evicted > 0) {
		err = cli.ExitError{Status: exitDifferent}
	}
	return err
}

func (o *imported) summary() string {
	parts := []string{fmt.Sprintf("imported %s and %s", cli.Count(int(o.Imported), "key"), libraries(int(o.Libraries))+andIndexes(int(o.Indexes)))}
	if o.Check {
		parts[0] = "would import" + strings.TrimPrefix(parts[0], "imported")
	}
	add := func(n int64, noun, rest string) {
		if n > 0 {
			parts = append(parts, cli.Count(int(n), noun)+rest)
		}
	}
	add(o.Present, "key", " already there")
	add(o.Expired, "key", " expired")
	add(o.ExpiredFields, "hash field", " expired")
	add(o.Omitted, "item", " left out")
	add(o.Conflicts, "conflict", ", for which the target keeps its own data (--replace overwrites it)")
	return strings.Join(parts, "; ")
}
