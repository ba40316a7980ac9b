package inspect

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"diskv/datadir"
	"diskv/datadir/internal/legacy"
	"diskv/internal/sys/host"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
)

// Directory is the data directory of a member.
type Directory struct {
	// Path is the path of the directory.
	Path string
	// Identity is the content of the file IDENTITY.
	Identity replica.Identity
}

// Open opens a data directory and reads its IDENTITY. If IDENTITY is missing or damaged,
// the error is a *Fault. An older or newer format causes a different error.
func Open(path string) (*Directory, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("%s is not a directory: pass the --dir of diskvd", path)
	}
	d := &Directory{Path: filepath.Clean(path)}
	if err := datadir.CheckConverted(d.Path); err != nil {
		return d, err
	}
	b, err := readSmall(d.file("IDENTITY"))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return d, &Fault{
			File: d.file("IDENTITY"), Reason: "the file is missing: this is not a data directory, or it has lost files",
			Remedy: "pass the --dir of diskvd; a group member started on this directory recovers from the others",
		}
	case err != nil:
		return d, err
	}
	d.Identity, err = replica.DecodeIdentity(b)
	switch {
	case errors.Is(err, replica.ErrIdentity):
		return d, d.explain(&Fault{File: d.file("IDENTITY"), Reason: err.Error()})
	case err != nil: // a newer format is not damage
		return d, fmt.Errorf("%s: %w", d.file("IDENTITY"), err)
	}
	return d, nil
}

func (d *Directory) file(name string) string { return filepath.Join(d.Path, name) }
func (d *Directory) walPath() string         { return d.file("wal") }
func (d *Directory) snapshotPath() string    { return d.file("snapshot") }

// LogBytes returns the total size of the log files.
func (d *Directory) LogBytes() int64 {
	n, _ := sizeOf(d.walPath())
	return n
}

// maxSmall bounds the files that readSmall reads. They normally have some hundred bytes.
const maxSmall = 1 << 20

// readSmall reads a small file. It refuses large and irregular files.
func readSmall(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxSmall {
		return nil, &Fault{File: path, Reason: fmt.Sprintf("not a diskv file: %v, %d bytes", info.Mode(), info.Size()), Remedy: "restore the original file"}
	}
	return os.ReadFile(path)
}

// readAt reads up to n bytes of a regular file. Opening a pipe or a device could block.
func readAt(path string, offset, n int64) ([]byte, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, cmp.Or(err, fmt.Errorf("%s is not a regular file", path))
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.NewSectionReader(f, offset, n))
}

// InUse reports whether a process has locked the directory. It takes no lock, so it knows only
// the locks that the system shows.
func (d *Directory) InUse() bool { return host.Locked(d.file("LOCK")) }

var serviceNames = map[paxos.Service]string{
	paxos.ServicePlain:       "key/value store, every shard",
	paxos.ServiceSharded:     "key/value store of a sharded cluster",
	paxos.ServiceShardmaster: "shardmaster",
}

// dumpInput is the input of a dump. Exactly one field is set.
type dumpInput struct {
	log               string // a directory wal/
	segment, snapshot string // files
}

// classify determines the kind of a path from its content.
func classify(path string) (dumpInput, error) {
	if err := datadir.CheckConverted(dataDirectory(path)); err != nil {
		return dumpInput{}, err
	}
	has := func(name string) bool {
		_, err := os.Lstat(path + "/" + name)
		return err == nil
	}
	switch head, err := readAt(path, 0, 16); {
	case has("IDENTITY"), has("wal"):
		return dumpInput{log: filepath.Join(path, "wal")}, nil
	case has("MANIFEST"):
		return dumpInput{log: filepath.Clean(path)}, nil
	case has(segmentData):
		return dumpInput{segment: filepath.Join(path, segmentData)}, nil
	case IsArchive(path), strings.HasSuffix(path, ".seg"), strings.HasSuffix(path, ".enc"):
		return dumpInput{}, fmt.Errorf("%s belongs to a backup: pass its whole location, without --follow", path)
	case has("."):
		return dumpInput{}, fmt.Errorf("%s is not a diskv directory: pass a data directory, its wal/, a segment or a snapshot", path)
	case err != nil:
		return dumpInput{}, err
	case legacy.IsSnapshot(vfs.OS, path):
		return dumpInput{}, fmt.Errorf("%s is a snapshot of the release before 0.1: read it with the diskvlog of that release", path)
	case bytes.HasPrefix(head, []byte("diskvsnp")), strings.HasSuffix(path, ".snap"):
		return dumpInput{snapshot: path}, nil
	case bytes.Contains(head, []byte("\xf7dkv")), filepath.Base(path) == segmentData:
		return dumpInput{segment: path}, nil
	}
	return dumpInput{}, fmt.Errorf("%s is neither a snapshot nor a log segment", path)
}

// dataDirectory returns the data directory of a log, a segment or a snapshot in its usual
// place. It returns any other path as it is.
func dataDirectory(path string) string {
	if _, err := os.Stat(filepath.Join(path, "IDENTITY")); err == nil {
		return path
	}
	part := filepath.Clean(path)
	for range 3 { // wal/SEGMENT/FILE is the deepest
		if name := filepath.Base(part); name == "wal" || name == "snapshot" {
			return filepath.Dir(part)
		}
		part = filepath.Dir(part)
	}
	return path
}
