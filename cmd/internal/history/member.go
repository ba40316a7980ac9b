package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"diskv/datadir"
	"diskv/datadir/inspect"
	"diskv/internal/release"
	"diskv/internal/sys/memneed"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/wal"
)

// member reads the files of a member, which may be running, and on another machine.
type member struct {
	Access
	location string
	fsys     vfs.FS
	dir      string
	running  bool
	// applied returns a slot up to which the log has the chosen entries, or 0. The log itself tells that only with the next write.
	applied func() (paxos.Slot, error)

	id        replica.Identity
	snapshots map[paxos.Slot]replica.SnapshotHeader
	lastSlot  uint64 // at the survey
}

func openDirectory(ctx context.Context, dir string, a Access) ([]*Group, error) {
	d, err := inspect.Open(dir)
	if err != nil {
		return nil, err
	}
	m := &member{Access: a, location: dir, fsys: vfs.OS, dir: dir, running: d.InUse(), applied: func() (paxos.Slot, error) { return 0, nil }}
	if m.running && a.Applied != nil {
		m.applied = func() (paxos.Slot, error) { return a.Applied(ctx, m.id), nil }
	}
	return m.open(ctx)
}

// surveys bounds the attempts to list a member that drops its log meanwhile.
const surveys = 5

// open returns the group of the member, or nothing for a shardmaster.
func (m *member) open(ctx context.Context) ([]*Group, error) {
	if err := m.readIdentity(); err != nil {
		return nil, err
	}
	if m.id.Service == paxos.ServiceShardmaster {
		return nil, nil
	}
	if !m.id.HasLog() {
		return nil, fmt.Errorf("%s has no log: its member has not formed a group, or has just lost its disk: use another member", m.location)
	}
	for try := 1; ; try++ {
		g, err := m.survey(ctx)
		if err == nil {
			return []*Group{g}, nil
		}
		if !errors.Is(err, wal.ErrDropped) || try == surveys {
			return nil, err
		}
	}
}

func (m *member) readIdentity() error {
	content, err := vfs.ReadFile(m.fsys, filepath.Join(m.dir, "IDENTITY"))
	if err != nil {
		return err
	}
	m.id, err = replica.DecodeIdentity(content)
	if err != nil {
		return fmt.Errorf("%s: IDENTITY: %w", m.location, err)
	}
	return nil
}

func (m *member) snapshotDir() string { return filepath.Join(m.dir, "snapshot") }

func (m *member) cursor() *wal.Cursor {
	return &wal.Cursor{FS: m.fsys, Dir: filepath.Join(m.dir, "wal")}
}

// listBases adds the empty state and the readable snapshots to a group.
func (m *member) listBases(g *Group) error {
	slots, err := snapshot.List(m.fsys, m.snapshotDir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	g.bases = []Point{{}}
	m.snapshots = map[paxos.Slot]replica.SnapshotHeader{}
	for _, slot := range slots {
		r, err := snapshot.Open(m.fsys, snapshot.Path(m.snapshotDir(), slot))
		switch {
		case errors.Is(err, fs.ErrNotExist): // dropped meanwhile
			continue
		case errors.As(err, new(*snapshot.CorruptionError)):
			g.Notes = append(g.Notes, err.Error())
			continue
		case err != nil:
			return err
		}
		h := r.Header()
		_ = r.Close()
		if h.Cluster == uint64(m.id.Cluster) && h.Group == uint64(m.id.Group) {
			m.snapshots[paxos.Slot(slot)] = datadir.ReplicaHeader(h)
			g.bases = append(g.bases, Point{slot, time.Unix(0, h.LogTime+h.WallOffset).UTC()})
		}
	}
	return nil
}

// survey reads the log once, to learn how far it continues each snapshot.
func (m *member) survey(ctx context.Context) (*Group, error) {
	g := &Group{Cluster: m.id.Cluster, ID: uint64(m.id.Group), Sharded: m.id.Service == paxos.ServiceSharded, Location: m.location, load: m.load}
	g.ofMember = true
	if err := m.listBases(g); err != nil {
		return nil, err
	}
	applied, err := m.applied()
	if err != nil {
		return nil, err
	}
	var runs []*run
	for _, base := range g.bases {
		runs = append(runs, &run{log: datadir.NewChosenLog(paxos.Slot(base.Slot)), span: Span{Point{base.Slot + 1, base.Time}, base}})
	}
	cursor := m.cursor()
	err = cursor.Read(func(rec wal.Record) error {
		for _, r := range runs {
			r.add(rec)
		}
		return context.Cause(ctx)
	})
	switch {
	case errors.As(err, new(*wal.CorruptionError)):
		return nil, fmt.Errorf("%w: use another member, or the archive", err)
	case err != nil:
		return nil, err
	case cursor.Torn() && !m.running:
		g.Notes = append(g.Notes, "the log ends with bytes that cannot be read, so the last writes may be missing: run diskvlog verify")
	}
	for _, r := range runs {
		if errors.Is(r.err, release.ErrOther) {
			return nil, fmt.Errorf("%s: %w", m.location, r.err)
		}
		r.finish(applied, m.id.Alone() || m.Unconfirmed)
		covered := len(g.Spans) > 0 && r.span.From.Slot-1 <= g.Last().Slot
		useless := r.err != nil && r.span.To.Slot < r.span.From.Slot
		if !covered && !useless {
			g.Spans = append(g.Spans, r.span)
		}
	}
	m.lastSlot = g.Last().Slot
	return g, nil
}

// run measures the part of a log that continues a snapshot.
type run struct {
	log       *datadir.ChosenLog
	span      Span
	lastBatch paxos.Entry
	err       error // that has ended the run
}

func (r *run) add(rec wal.Record) {
	if r.err == nil {
		r.err = r.log.Add(rec)
		r.extend()
	}
}

func (r *run) extend() {
	for e := range r.log.Take {
		r.span.To.Slot = uint64(e.Slot)
		if e.Kind != paxos.KindBatch {
			continue
		}
		r.lastBatch = e
		if r.span.From.Time.IsZero() {
			r.span.From.Time = dateOf(e, time.Time{})
		}
	}
}

// finish completes the span at the end of the log.
func (r *run) finish(applied paxos.Slot, acceptAll bool) {
	if r.err == nil {
		_ = r.log.Commit(applied) // see memberReplay.advance
	}
	if r.err == nil && acceptAll {
		r.log.AcceptAll()
	}
	r.extend()
	r.span.To.Time = dateOf(r.lastBatch, r.span.To.Time)
}

// dateOf returns the date of an entry. Only a batch has one of its own.
func dateOf(e paxos.Entry, previous time.Time) time.Time {
	if e.Kind != paxos.KindBatch {
		return previous
	}
	b, err := replica.ReadBatch(e.Value)
	if err != nil { // a player reports it
		return previous
	}
	return time.Unix(0, b.WallTime()).UTC()
}

// load returns the state of a snapshot.
func (m *member) load(ctx context.Context, base Point) (replay, error) {
	machine, err := m.restore(ctx, base.Slot)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s has dropped the snapshot of slot %d meanwhile: try again", m.location, base.Slot)
	}
	if err != nil {
		return nil, err
	}
	slot := paxos.Slot(base.Slot)
	player, err := replica.NewPlayer(machine, m.snapshots[slot])
	return &memberReplay{
		member: m, machine: machine, player: player, log: datadir.NewChosenLog(slot), cursor: m.cursor(), date: base.Time,
		forecast: memneed.Step(int64(m.lastSlot - base.Slot)),
	}, err
}

func (m *member) restore(ctx context.Context, slot uint64) (datadir.Machine, error) {
	w := datadir.NewWorkspace(m.Scratch, m.snapshotDir())
	w.ReadFrom(m.fsys)
	if slot == 0 {
		return w.NewMachine(m.id.Service, uint64(m.id.Group)), nil
	}
	r, err := snapshot.Open(m.fsys, snapshot.Path(m.snapshotDir(), slot))
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	done, total := int64(0), int64(r.Info().RawBytes)
	advance := memneed.Step(total)
	machine, err := w.RestoreMachine(m.id.Service, uint64(m.id.Group), func() ([]byte, error) {
		record, err := r.Next()
		done += int64(len(record))
		advance(int64(len(record)))
		if m.Progress != nil {
			m.Progress(min(done, total), total)
		}
		return record, cmp.Or(context.Cause(ctx), err)
	})
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", r.Info().Path, err)
	}
	return machine, nil
}
