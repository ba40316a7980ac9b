package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/datadir/inspect"
	"diskv/internal/redis/rdb"
	"diskv/internal/sys/vfs"
	"diskv/kv"
)

// replayFlags has the flags of replay.
type replayFlags struct {
	until, out, dialect       string
	snapshots, keys, prefixes []string
	resp, missing, accepted   bool
	newGroup, force, toStdout bool
	rdb, oneDB                bool
	db                        int
}

// replayed is the JSON output of replay.
type replayed struct {
	*inspect.Replayed
	File     string              `json:"file"`
	Format   string              `json:"format"` // snapshot, genesis, resp or rdb
	Snapshot inspect.Snapshot    `json:"snapshot,omitzero"`
	Written  *inspect.Written    `json:"written,omitempty"`
	RDB      *inspect.WrittenRDB `json:"rdb,omitempty"`
}

func (a *app) replay() *cobra.Command {
	var r replayFlags
	cmd := &cobra.Command{
		Use: "replay DIR --until SLOT|TIME --out FILE", Short: "Rebuild the state at a point in time", Args: cli.Arguments(1, 1),
		Long: `Rebuild the state of a group at a point in time from the log of one member. The output is
a snapshot, with --resp a stream of commands for redis-cli --pipe, or with --rdb a dump.rdb
for Redis or Valkey. The last two hold keys and functions. Only a snapshot includes sessions,
users, settings and cached scripts.

--until takes a slot (1234), a leader time (2026-01-02T15:04:05Z), an age (10m), or "end"
for all readable records, even of a damaged log. The point must not precede the oldest
snapshot in DIR or in --snapshot.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r.toStdout, r.dialect = r.out == "-", strings.ToLower(r.dialect)
			r.oneDB = cmd.Flags().Changed("db")
			to, err := r.check()
			if err != nil {
				return err
			}
			return a.replayDirectory(cmd.Context(), args[0], to, &r)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&r.until, "until", "", "last `slot` to apply, or a time, an age, or end")
	f.StringVar(&r.out, "out", "", "output `file`; with --resp or --rdb, - means standard output")
	f.BoolVar(&r.resp, "resp", false, "write commands instead of a snapshot")
	f.StringArrayVar(&r.keys, "key", nil, "with --resp: only this `key` (repeatable)")
	f.StringArrayVar(&r.prefixes, "prefix", nil, "with --resp: only keys with this `prefix` (repeatable)")
	f.IntVar(&r.db, "db", 0, "with --resp: only the database with this `number` (default: all)")
	f.BoolVar(&r.missing, "nx", false, "with --resp: keep the keys, function libraries and indexes that exist in the target")
	f.BoolVar(&r.rdb, "rdb", false, "write an RDB file of Redis instead of a snapshot")
	f.StringVar(&r.dialect, "dialect", rdb.AnyDialect.String(), "with --rdb: `name` of the oldest server that must load it: "+strings.Join(rdb.DialectNames[1:], ", "))
	f.BoolVar(&r.newGroup, "new-group", false, "write the initial snapshot of a new group, for diskvlog recover --install")
	f.StringArrayVar(&r.snapshots, "snapshot", nil, "additional snapshot `file` of the group to start from (repeatable)")
	f.BoolVar(&r.accepted, "accepted", false, "also apply accepted entries that are not known to be chosen")
	f.BoolVar(&r.force, "force", false, "overwrite an existing file")
	return cmd
}

// check validates the flags and returns the moment.
func (r *replayFlags) check() (inspect.Target, error) {
	to := inspect.Target{Accepted: r.accepted, Snapshots: r.snapshots}
	switch {
	case r.until == "":
		return to, cli.Usage("replay: --until is required: a slot, a time, an age, or end")
	case r.out == "":
		return to, cli.Usage("replay: --out is required")
	case r.rdb && (r.resp || r.newGroup):
		return to, cli.Usage("--rdb, --resp and --new-group are mutually exclusive")
	case !slices.Contains(rdb.DialectNames, r.dialect):
		return to, cli.Usage("--dialect %q: must be one of %s", r.dialect, strings.Join(rdb.DialectNames, ", "))
	case !r.rdb && r.dialect != rdb.AnyDialect.String():
		return to, cli.Usage("--dialect requires --rdb")
	case r.toStdout && !r.resp && !r.rdb:
		return to, cli.Usage("--out - requires --resp or --rdb: a snapshot needs a file")
	case !r.resp && (len(r.keys)+len(r.prefixes) > 0 || r.missing):
		return to, cli.Usage("--key, --prefix and --nx require --resp: a snapshot holds everything")
	case r.oneDB && !r.resp:
		return to, cli.Usage("--db requires --resp: a snapshot holds everything")
	case r.db < 0 || r.db >= kv.MaxDatabases:
		return to, cli.Usage("--db %d: must be between 0 and %d", r.db, kv.MaxDatabases-1)
	case r.resp && r.newGroup:
		return to, cli.Usage("--new-group and --resp are mutually exclusive")
	}
	var err error
	to.Slot, to.Time, err = cli.Moment("until", r.until)
	return to, err
}

func (a *app) replayDirectory(ctx context.Context, dir string, to inspect.Target, r *replayFlags) error {
	if inside(dir, r.out) {
		return cli.Usage("--out %s: must be outside the data directory", r.out)
	}
	if _, err := os.Lstat(r.out); err == nil && !r.force && !r.toStdout {
		return existsError(r.out) // fail before the long replay
	}
	state, err := examine(ctx, a, dir, func(d replayable, p inspect.Progress) (*inspect.Replayed, error) { return d.Replay(to, p) })
	if err != nil {
		return err
	}
	done := &replayed{Replayed: state, File: r.out, Format: "snapshot"}
	switch {
	case r.resp:
		done.Format = "resp"
		done.Written, err = a.writeCommands(state, r)
	case r.rdb:
		done.Format, done.RDB = "rdb", new(inspect.WrittenRDB)
		err = a.export(r, func(to io.Writer) (err error) {
			*done.RDB, err = state.WriteRDB(to, r.dialect)
			return err
		})
	default:
		if r.newGroup {
			done.Format = "genesis"
		}
		done.Snapshot, err = state.WriteSnapshot(r.out, r.force, r.newGroup)
	}
	if errors.Is(err, fs.ErrExist) {
		err = existsError(r.out)
	}
	if err != nil {
		return err
	}
	if r.toStdout {
		a.Out = a.Err
	}
	if err := a.Result(done, func() { a.printReplay(dir, done) }); err != nil || !r.resp || len(done.Written.Inconsistent) == 0 {
		return err
	}
	return fmt.Errorf("the output lacks %s: try an earlier point, or another member", cli.Count(len(done.Written.Inconsistent), "inconsistent key"))
}

// inside reports whether a file is in a directory.
func inside(dir, file string) bool {
	d, err := filepath.Abs(dir)
	f, err2 := filepath.Abs(file)
	return err == nil && err2 == nil && file != "-" && strings.HasPrefix(f, d+string(filepath.Separator))
}

func existsError(file string) error {
	return fmt.Errorf("%s already exists: choose another name, or pass --force", file)
}

// writeCommands writes the keys as commands to the output file, or to standard output.
func (a *app) writeCommands(state *inspect.Replayed, r *replayFlags) (*inspect.Written, error) {
	s := inspect.Selection{Keys: r.keys, Prefixes: r.prefixes, Missing: r.missing, Now: time.Now().UnixMilli()}
	if r.oneDB {
		s.DB = new(uint8(r.db))
	}
	var w inspect.Written
	write := func(to io.Writer) error {
		out := bufio.NewWriterSize(to, 1<<16)
		var err error
		w, err = state.WriteCommands(out, s)
		if err != nil {
			return err
		}
		if w.Keys+len(w.Inconsistent) == 0 && (len(r.keys)+len(r.prefixes) > 0 || r.oneDB) {
			return fmt.Errorf("at slot %d no key matched%s: nothing was written", state.Slot, w.ExpiredNote())
		}
		return out.Flush()
	}
	return &w, a.export(r, write)
}

// export lets write fill the output file, which appears complete or not at all, or standard output.
func (a *app) export(r *replayFlags, write func(io.Writer) error) error {
	if r.toStdout {
		return write(a.Out)
	}
	return vfs.Export(r.out, 0o600, r.force, func(f vfs.File) error { return write(io.NewOffsetWriter(f, 0)) })
}

func (a *app) printReplay(dir string, d *replayed) {
	a.Printf("%s: slot %d, %s, replayed from %s: %s, %s\n", dir, d.Slot, d.Time.Format(screenTime),
		filepath.Base(cmp.Or(d.Base, "an empty state")), cli.Count(d.Keys, "key"), cli.Count(d.Sessions, "session"))
	if d.Undecided > 0 {
		a.Printf("note: %d of the slots are not known to be chosen\n", d.Undecided)
	}
	if f := d.Damage; f != nil {
		a.Printf("note: the rest of the log is unreadable: %s, offset %d: %s\n", f.File, f.Offset, f.Reason)
	}
	for _, n := range d.Notes {
		a.Printf("note: %s\n", n)
	}
	name := d.File
	if name == "-" {
		name = "standard output"
	}
	switch d.Format {
	case "resp":
		for _, key := range d.Written.Inconsistent {
			a.Printf("skipped: %s\n", key)
		}
		a.Printf("%s: %s%s%s; %s are not included\n", name, cli.Count(d.Written.Keys, "key"), d.Written.ExpiredNote(),
			librariesNote(d.Written.Libraries)+indexesNote(d.Written.Indexes, ""), strings.Join(append([]string{"sessions"}, d.Written.Omitted...), ", "))
	case "rdb":
		a.Printf("%s: an RDB file in the dialect %s, %d bytes, with %s%s; %s are not included\n", name, d.RDB.Dialect, d.RDB.Bytes,
			cli.Count(d.Keys, "key"), librariesNote(d.RDB.Libraries)+indexesNote(d.RDB.Indexes, " that only diskv reads"),
			strings.Join(append([]string{"sessions"}, d.RDB.Omitted...), ", "))
	case "genesis":
		a.Printf("%s: the initial snapshot of cluster %s, %d bytes. On every member, with diskvd stopped:\n\n  diskvlog recover --install %s --dir DIR --index I\n",
			name, d.Snapshot.Cluster, d.Snapshot.Bytes, name)
	default:
		a.Printf("%s: a snapshot, %d bytes, digest %s\n", name, d.Snapshot.Bytes, d.Snapshot.Digest)
	}
}

// indexesNote is like librariesNote.
func indexesNote(n int, remark string) string {
	if n == 0 {
		return ""
	}
	return " and " + cli.Count(n, "index definition") + remark
}

// librariesNote describes the number of written libraries, for a message about the written keys.
func librariesNote(n int) string {
	switch n {
	case 0:
		return ""
	case 1:
		return " and 1 function library"
	}
	return fmt.Sprintf(" and %d function libraries", n)
}
