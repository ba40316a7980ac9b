package crashstates

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/snapshot"
	"diskv/wal"
)

// incident is the damage of a file under a running node, by positions in the recording.
type incident struct {
	damaged int
	sealed  int // from here on a start must detect the damage
	healed  int // from here on the directory must be whole
}

// harm is a way to damage the disk of a running node.
type harm struct {
	file   func(vfs.FS) string
	damage func(fsys vfs.FS, file string) error
	// hidden damage looks like a torn end until the node has found it.
	hidden bool
}

var harms = []harm{
	{file: openSegment, damage: remove},
	{file: openSegment, damage: shorten, hidden: true},
	{file: newestSnapshot, damage: remove},
	{file: newestSnapshot, damage: shorten},
	{file: func(vfs.FS) string { return logDir + "/MANIFEST" }, damage: shorten},
	{file: func(vfs.FS) string { return "data/IDENTITY" }, damage: remove},
}

func openSegment(fsys vfs.FS) string {
	report, _ := wal.Scan(fsys, logDir, nil) // the damage of a wrong path fails
	return fmt.Sprintf("%s/%020d/%020d", logDir, report.LastSegment, 1)
}

func newestSnapshot(fsys vfs.FS) string {
	info, _, _ := snapshot.Newest(fsys, "data/snapshot")
	return info.Path
}

func remove(fsys vfs.FS, file string) error {
	if err := fsys.Remove(file); err != nil {
		return err
	}
	return fsys.SyncDir(path.Dir(file))
}

func shorten(fsys vfs.FS, file string) error {
	content, err := vfs.ReadFile(fsys, file)
	if err != nil {
		return err
	}
	f, err := fsys.OpenFile(file, os.O_RDWR)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(int64(len(strings.TrimRight(string(content), "\x00")) / 2)); err != nil {
		return err
	}
	return f.Sync()
}

// harm damages a file of an idle node, and waits for the repair.
func (t *trace) harm(n *running, h harm) error {
	for position := -1; position != t.Position(); {
		position = t.Position()
		time.Sleep(300 * time.Millisecond) // the log trims its files within this time
	}
	before, err := n.Status()
	if err != nil {
		return err
	}
	in := incident{damaged: t.Position(), sealed: t.Position()}
	if err := h.damage(t.Mem, h.file(t.Mem)); err != nil {
		return err
	}
	err = await("a repair", func() (bool, error) {
		s, err := n.Status()
		return s.Files.Repairs > before.Files.Repairs, err
	})
	in.healed = t.Position()
	if h.hidden { // the seal is the first change of the log's directory
		in.sealed += 1 + slices.IndexFunc(t.Recording()[in.damaged:], func(op vfs.Op) bool { return op.Kind == vfs.OpSyncDir && op.Path == logDir })
	}
	t.incidents = append(t.incidents, in)
	return err
}

// detectedLoss is the error of a node that has refused its directory, or has given up its vote.
type detectedLoss struct{ error }

// excuses reports whether the result of a power cut at prefix follows from damage that was not repaired yet.
func (t *trace) excuses(prefix int, err error) bool {
	return slices.ContainsFunc(t.incidents, func(in incident) bool {
		return in.damaged < prefix && (prefix < in.sealed || prefix < in.healed && errors.As(err, new(detectedLoss)))
	})
}

// runHealing damages each kind of file under a single node, and then under a member of a group.
func runHealing(ctx context.Context, r *run) ([]*trace, error) {
	alone, err := healSingle(ctx, r)
	if err != nil {
		return nil, err
	}
	member, err := healMember(ctx, r)
	return []*trace{alone, member}, err
}

// withoutSnapshots leaves snapshots to the repairs, so that nothing else replaces a damaged file.
func withoutSnapshots(o server.Options) server.Options {
	o.Replica.SnapshotMinBytes = 1 << 30
	o.Replica.IdleTime = time.Hour
	return o
}

func healSingle(ctx context.Context, r *run) (*trace, error) {
	w := single{appends("a0")}
	t := newTrace(withoutSnapshots(options(r.socket("node"))))
	t.recover = w.recover
	n, err := start(t.options)
	if err != nil {
		return nil, err
	}
	err = n.ready()
	for _, h := range harms {
		if err == nil {
			err = w[0].write(ctx, t.options.Listen, t.Position)
		}
		if err == nil {
			err = t.harm(n, h)
		}
	}
	r.report.Acks += len(w[0].versions) - 1
	return t, errors.Join(err, t.stop(n))
}

func healMember(ctx context.Context, r *run) (_ *trace, err error) {
	m := newMember(r)
	defer func() { err = errors.Join(err, m.close()) }()
	m.opts[0] = withoutSnapshots(m.opts[0])
	t, err := m.form(ctx)
	for _, h := range harms {
		if err == nil {
			err = <-m.load(ctx)
		}
		if err == nil {
			err = t.harm(m.nodes[0], h)
		}
	}
	return t, err
}
