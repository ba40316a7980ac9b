package inspect

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"diskv/datadir"
	"diskv/datadir/internal/valuefile"
	"diskv/internal/release"
	"diskv/internal/sys/memneed"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/shard/master"
	"diskv/snapshot"
)

// Snapshot describes a snapshot file by its header and footer.
type Snapshot struct {
	File     string    `json:"file"`
	Slot     uint64    `json:"slot"`
	Cluster  string    `json:"cluster"`
	Group    uint64    `json:"group"`
	Time     time.Time `json:"time"` // date of the slot
	Bytes    int64     `json:"bytes"`
	RawBytes uint64    `json:"raw_bytes"` // uncompressed
	Records  uint64    `json:"records"`
	Digest   string    `json:"digest"`
	State    *State    `json:"state,omitempty"`
	Problem  string    `json:"problem,omitempty"` // the error, if the file is unreadable

	// ValueFiles are the files that have the cold values of the snapshot.
	ValueFiles *List[ValueFile] `json:"value_files,omitempty"`

	members *paxos.Membership // nil before the first change
	config  uint64            // 0: none
}

func snapshotOf(info snapshot.Info) Snapshot {
	s := Snapshot{
		File: info.Path, Slot: info.Header.Slot, Cluster: paxos.ClusterID(info.Header.Cluster).String(), Group: info.Header.Group,
		Time: time.Unix(0, info.Header.LogTime+info.Header.WallOffset).UTC(), Bytes: info.Size, RawBytes: info.RawBytes, Records: info.Records,
		Digest: hex.EncodeToString(info.Digest[:]), config: info.Header.Config,
	}
	h, err := paxos.DecodeHardState(info.Header.State)
	if err != nil {
		s.Problem = err.Error()
		return s
	}
	s.State, s.members = stateOf(h), h.Members
	return s
}

// openSnapshot is snapshot.Open, but refuses paths that are not regular files.
func openSnapshot(path string) (*snapshot.Reader, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, &snapshot.CorruptionError{File: path, Reason: "not a regular file: " + info.Mode().String()}
	}
	return snapshot.Open(vfs.OS, path)
}

// snapshots describes the complete snapshots, the newest last. It also counts the files of
// unfinished transfers and writes.
func (d *Directory) snapshots() (all []Snapshot, unfinished int, err error) {
	entries, err := os.ReadDir(d.snapshotPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, 0, err
	}
	all = []Snapshot{} // not null in JSON
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".part") || strings.HasSuffix(e.Name(), ".tmp") {
			unfinished++
		}
		if !strings.HasSuffix(e.Name(), ".snap") {
			continue
		}
		path := filepath.Join(d.snapshotPath(), e.Name())
		r, err := openSnapshot(path)
		switch {
		case errors.Is(err, fs.ErrNotExist): // dropped meanwhile
			continue
		case err != nil:
			all = append(all, Snapshot{File: path, Problem: err.Error()})
			continue
		}
		s := snapshotOf(r.Info())
		s.listValueFiles()
		all = append(all, s)
		_ = r.Close()
	}
	return all, unfinished, nil
}

// dumpSnapshot describes the records of a snapshot and passes them to visit.
func (d *describer) dumpSnapshot(path string, progress Progress, visit func(*Record) error) error {
	r, err := openSnapshot(path)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	info := r.Info()
	s := snapshotOf(info)
	s.listValueFiles()
	d.reader.SplitSealed = true
	d.reader.UseDisk(&valuefile.Scratch{Sources: []string{filepath.Dir(path)}, Lenient: true})
	if err := visit(&Record{Kind: KindSnapshot, Slot: s.Slot, Bytes: len(info.Header.State), Snapshot: &s}); err != nil {
		return err
	}
	advance := progress.counter(int64(info.RawBytes))
	for n := uint64(1); ; n++ {
		b, err := r.Next()
		if errors.Is(err, io.EOF) {
			return valueFault(d.lostValue, filepath.Dir(path))
		}
		if err != nil {
			return err
		}
		if err := d.image(n, b, info.Header.WallOffset, visit); err != nil {
			return err
		}
		advance(len(b))
	}
}

// image describes the content of one snapshot record and passes it to visit. wallOffset, in
// ns, turns its times into dates.
func (d *describer) image(n uint64, b []byte, wallOffset int64, visit func(*Record) error) error {
	rec, err := d.reader.Read(b)
	if err != nil {
		word, own := master.ReadImageRecord(b)
		if own != nil {
			return visit(&Record{Kind: KindUnknown, Index: n, Bytes: len(b), Problem: err.Error()})
		}
		return visit(&Record{Kind: KindImage, Index: n, Bytes: len(b), Image: word})
	}
	if rec.Kind == "state" || rec.Kind == "database" {
		d.db = rec.DB
	}
	d.arriving = rec.Kind == "incoming" || d.arriving && rec.Kind == "keys"
	for _, it := range rec.Items {
		if err := d.item(n, &it, wallOffset, visit); err != nil {
			return err
		}
	}
	for _, lost := range rec.Damaged {
		if err := visit(d.lostKey(n, lost.DamageError, lost.Elements)); err != nil {
			return err
		}
	}
	for _, s := range rec.Sessions {
		reply := d.text(s.Reply)
		err := visit(&Record{
			Kind: KindSession, Index: n, Bytes: len(s.Reply), session: s.ID,
			Item: &Item{Session: s.ID.String(), Seq: s.Seq, Value: &reply, Shard: uint16(s.Shard)},
		})
		if err != nil {
			return err
		}
	}
	for _, source := range rec.Programs {
		if err := visit(&Record{Kind: KindScript, Index: n, Bytes: len(source), Source: new(d.text(source))}); err != nil {
			return err
		}
	}
	if rec.Kind == "keys" || len(rec.Sessions)+len(rec.Programs) > 0 {
		return nil
	}
	out := &Record{Kind: KindImage, Index: n, Bytes: len(b), Image: rec.Kind, Count: rec.Count, Definition: d.definition(rec.Index)}
	if rec.Kind == "state" {
		out.Slot, out.Time = rec.Slot, new(time.Unix(0, rec.LogTime+wallOffset).UTC())
	}
	return visit(out)
}

// checkHeader checks that a snapshot has a valid hard state and belongs to this group.
func (d *Directory) checkHeader(info snapshot.Info) error {
	h, id := info.Header, d.Identity
	switch _, err := paxos.DecodeHardState(h.State); {
	case errors.Is(err, release.ErrOther):
		return fmt.Errorf("%s: %w", info.Path, err)
	case err != nil:
		return &Fault{File: info.Path, Reason: err.Error()}
	case h.Cluster != uint64(id.Cluster) || h.Group != uint64(id.Group):
		return &Fault{File: info.Path, Other: d.file("IDENTITY"), Remedy: "use a snapshot of the same group", Reason: fmt.Sprintf(
			"the snapshot belongs to group %d of cluster %v, the directory to group %d of cluster %v", h.Group, paxos.ClusterID(h.Cluster), id.Group, id.Cluster)}
	}
	return nil
}

// load restores a state machine from a snapshot with the checks of a starting diskvd.
func (d *Directory) load(r *snapshot.Reader, progress Progress, interruption func() error) (datadir.Machine, error) {
	info, h := r.Info(), r.Header()
	advance := progress.counter(int64(info.RawBytes))
	grow := memneed.Step(int64(info.RawBytes))
	var readErr error
	m, err := datadir.NewWorkspace("", filepath.Dir(info.Path), d.snapshotPath()).RestoreMachine(d.Identity.Service, uint64(d.Identity.Group), func() (b []byte, _ error) {
		readErr = interruption()
		if readErr != nil {
			return nil, readErr
		}
		b, readErr = r.Next()
		grow(int64(len(b)))
		advance(len(b))
		return b, readErr
	})
	if s, ok := m.(datadir.Store); ok && (s.Slot() != h.Slot || s.LogTime() != h.LogTime) {
		err = fmt.Errorf("the state has slot %d and log time %d, the header has %d and %d", s.Slot(), s.LogTime(), h.Slot, h.LogTime)
	}
	switch {
	case err == nil:
		return m, nil
	case errors.Is(err, readErr), errors.Is(err, release.ErrOther), valuefile.IsDamage(err), errors.As(err, new(syscall.Errno)):
		return nil, fmt.Errorf("%s: %w", info.Path, err)
	}
	return nil, &Fault{File: info.Path, Reason: err.Error()}
}
