package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/release"
	"diskv/internal/sys/throttle"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// Options name a directory and the member that owns it.
type Options struct {
	Path    string
	Group   uint64
	Service paxos.Service
	Index   int // number of the member
	Size    int // members with which the group formed
	// ListenAtStart is that of [replica.Config].
	ListenAtStart time.Duration
	// Bootstrap forms a group without diskvctl init, if diskvd created the directory.
	Bootstrap bool
	// AwaitInit makes an empty single node wait for diskvctl init or Bootstrap, like the member of a larger group.
	AwaitInit bool
	// MinFreeBytes is the free disk space below which the node refuses growing writes.
	MinFreeBytes int64
	// DataLimit is the memory for the state in bytes, within which it keeps values that may be on disk. 0 means no limit.
	DataLimit int64
	// OpenValueFiles limits the value files that stay open. The others are opened for each read. 0 means no limit.
	OpenValueFiles int
	// FS is the file system of the directory. Nil means the real one.
	FS vfs.FS

	Replica replica.Options
	Log     wal.Options // without Quarantine and FS
	Logger  *slog.Logger
}

// Dir is a locked data directory.
type Dir struct {
	o        Options
	fs       vfs.FS // o.FS; guarded once the directory is locked
	lock     vfs.File
	mu       sync.Mutex // guards writes of id and place, and reads by other goroutines than the writer
	id       replica.Identity
	kept     replica.Identity // contents of IDENTITY on disk
	place    *Place           // see ReadPlace
	made     bool             // this start created the directory
	reserve  reserveFile
	unreadID error // of the read of IDENTITY, if id is only a guess

	small       smallFiles
	libraries   droppedLibraries
	newest      newestSnapshot
	values      *valueFiles
	receiving   receiving                              // see WriteSnapshot
	received    atomic.Pointer[replica.LoadedSnapshot] // the state in a verified snapshot, until its load
	stateMemory atomic.Int64                           // see NoteMemory
	activity    throttle.Activity
}

func newDir(o Options) *Dir {
	o.Path, o.FS = filepath.Clean(o.Path), cmp.Or(o.FS, vfs.OS)
	d := &Dir{o: o, fs: o.FS}
	d.small.identity.path = d.identityPath()
	d.small.place.path = filepath.Join(o.Path, placeFile)
	d.small.peers.path = d.peersPath()
	d.small.shardmasters.path = d.shardmastersPath()
	d.resetValues()
	return d
}

// resetValues forgets the open value files.
func (d *Dir) resetValues() {
	d.values = newValueFiles(valuefile.Folder{FS: d.fs, Dir: d.snapshotPath(), Spare: d.logSpare()}, &d.o)
}

// toolWorkspace returns a workspace that reads the value files of the directory.
func (d *Dir) toolWorkspace() *Workspace { return NewWorkspace("", d.snapshotPath()) }

// Open locks the directory and checks that it belongs to this member. It formats an empty
// directory where that is safe.
func Open(o Options) (*Dir, error) {
	d := newDir(o)
	if err := d.readPlace(); err != nil {
		return nil, err
	}
	err := d.makeAndLock()
	if err != nil {
		return nil, d.explain(err)
	}
	for _, f := range d.small.all() {
		f.adopt(d.fs)
	}
	d.countLibraries()
	err = d.releaseReserve()
	if err != nil {
		err = fmt.Errorf("data directory: %w", err)
	} else {
		err = d.identify()
	}
	if err != nil {
		_ = d.Close()
		return nil, d.explain(err)
	}
	return d, nil
}

// readPlace returns an error if the member may not start again.
func (d *Dir) readPlace() error {
	d.place = ReadPlace(d.fs, d.o.Path)
	if d.place != nil && d.place.Retired != "" {
		return &RetiredError{d.o.Path, d.place.Retired}
	}
	if d.place != nil && d.place.Forked != "" {
		return &ForkedError{d.o.Path, d.place.Forked}
	}
	return nil
}

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.o.Path }

// Identity returns the identity of the member.
func (d *Dir) Identity() replica.Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.id
}

// Cluster returns the cluster whose data the directory holds, or 0 without any.
func (d *Dir) Cluster() uint64 {
	id := d.Identity()
	if !id.HasData() {
		return 0
	}
	return uint64(id.Cluster)
}

// LogPath returns the directory of the log.
func (d *Dir) LogPath() string { return filepath.Join(d.o.Path, "wal") }

func (d *Dir) snapshotPath() string   { return filepath.Join(d.o.Path, "snapshot") }
func (d *Dir) reservePath() string    { return filepath.Join(d.o.Path, "RESERVE") }
func (d *Dir) quarantinePath() string { return filepath.Join(d.o.Path, "quarantine") }
func (d *Dir) identityPath() string   { return filepath.Join(d.o.Path, "IDENTITY") }
func (d *Dir) peersPath() string      { return filepath.Join(d.o.Path, "PEERS") }

func (d *Dir) makeAndLock() error {
	if _, err := d.fs.Stat(d.o.Path); errors.Is(err, fs.ErrNotExist) {
		if err := vfs.MkdirAll(d.fs, d.o.Path); err != nil {
			return fmt.Errorf("make data directory: %w", err)
		}
		d.made = true
	} else if err != nil {
		return fmt.Errorf("data directory: %w", err)
	} else if _, err := d.fs.Stat(d.identityPath()); errors.Is(err, fs.ErrNotExist) {
		if _, err := d.remains(); err != nil { // before writing anything into it
			return err
		}
	}
	return d.acquire()
}

// acquire locks an existing directory.
func (d *Dir) acquire() error {
	name := filepath.Join(d.o.Path, "LOCK")
	f, err := d.fs.OpenFile(name, os.O_RDWR|os.O_CREATE)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.ENOSPC) || vfs.FromMedium(err) {
		return fmt.Errorf("data directory: %w", err) // explain knows the remedy
	}
	if err != nil {
		return fmt.Errorf("data directory %s cannot be written to: %w; run diskvd as the owner of the directory, or give a --dir that can", d.o.Path, err)
	}
	if err := f.Lock(); err != nil {
		_ = f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return fmt.Errorf("data directory %s %w: stop that one, or give this one a --dir of its own", d.o.Path, errInUse)
		}
		return err
	}
	d.lock, d.fs = f, guarded{d.fs, d}
	d.resetValues()
	return nil
}

var errInUse = errors.New("is in use by another process")

// Held returns an error if the path no longer leads to the locked directory, because
// somebody has moved or removed it. Writes to the path would be lost, or would harm
// another process that now uses the path.
func (d *Dir) Held() error {
	now, err := d.fs.Stat(filepath.Join(d.o.Path, "LOCK"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("data directory %s: %w", d.o.Path, err)
	}
	own, errOwn := d.lock.Stat()
	if errOwn != nil {
		return fmt.Errorf("data directory %s: %w", d.o.Path, errOwn)
	}
	if err != nil || !vfs.SameFile(now, own) {
		return d.gone()
	}
	return nil
}

// Probe makes one byte durable, to learn whether the disk still takes writes. It needs no new file and hardly any space.
func (d *Dir) Probe() error {
	if _, err := d.lock.WriteAt([]byte{'\n'}, 0); err != nil {
		return err
	}
	return d.lock.SyncData()
}

func (d *Dir) gone() error {
	return fmt.Errorf("data directory %s, or a file in it, was moved or removed while this process used it, so new writes may be lost:"+
		" put it back and start again, or see docs/troubleshooting.md#a-lost-disk", d.o.Path)
}

// Explain adds the remedy to an error that ends a running member.
func (d *Dir) Explain(err error) error {
	if errors.Is(err, fs.ErrNotExist) { // files may disappear before LOCK does
		return d.gone()
	}
	return d.explain(err)
}

// explain adds the remedy to an error about data of another release, or about a full or read-only disk.
func (d *Dir) explain(err error) error {
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("%w; nothing acknowledged is lost: free some space on the disk of %s and start again", err, d.o.Path)
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w; the file system is mounted read-only, which the kernel does after an error of the disk:"+
			" see dmesg, check the file system, and mount it for writing", err)
	case !errors.Is(err, release.ErrOther):
		return err
	}
	which, newest := "the build that wrote it", d.Identity().Release
	if level, ok := errors.AsType[*release.LevelError](err); ok {
		newest = max(newest, level.Group)
	}
	if newest > release.Current {
		which = fmt.Sprintf("diskv %v or a newer release", newest)
	}
	return fmt.Errorf("data directory %s: %w; it is sound and was not changed: start %s", d.o.Path, err, which)
}

// Close unlocks the directory.
func (d *Dir) Close() error {
	d.receiving.close()
	d.SkipLoad()
	return d.lock.Close()
}
