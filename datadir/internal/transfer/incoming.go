package transfer

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
)

// manifestName is the stored manifest of an unfinished transfer. It keeps the received files through a restart.
const manifestName = "transfer.part"

// Offer identifies a transfer.
type Offer struct {
	Slot   uint64
	Digest [32]byte // of the snapshot
	Size   int64    // of the whole string
}

// Incoming is the receiving side of a transfer. Only one goroutine may use it at a time. After an error it must be closed.
type Incoming struct {
	disk     *valuefile.Disk
	fs       *writeThroughFS // for the arriving files
	offer    Offer
	sweep    func() error
	offset   int64 // without the part in snapshot
	manifest []byte
	files    []cold.FileInfo
	arrived  int         // the number of files without missing bytes
	held     []cold.File // the verified ones, which no sweep removes meanwhile
	verdict  chan error  // of the file between these two; nil: there is none
	load     func(*snapshot.Reader)
	file     *valuefile.Incoming // nil between two files
	snapshot *snapshot.Incoming  // nil from the manifest until the end of the last file
	fits     bool                // the disk had room for the snapshot
}

// Receive starts or resumes a transfer. When a manifest has replaced that of an earlier transfer, it calls sweep.
func Receive(disk *valuefile.Disk, o Offer, sweep func() error) (*Incoming, error) {
	in := &Incoming{disk: disk, fs: &writeThroughFS{FS: disk.FS}, offer: o, sweep: sweep}
	if m, err := storedManifest(disk.Folder); err == nil && m.Slot == o.Slot && m.Size() == o.Size {
		return in, nil // beginSnapshot would take the size for that of another snapshot, and drop the received part
	}
	return in, in.beginSnapshot()
}

// beginSnapshot takes the rest of the string for the snapshot.
func (in *Incoming) beginSnapshot() (err error) {
	in.snapshot, err = snapshot.Receive(in.fs, in.disk.Dir, in.offer.Slot, in.offer.Digest, in.offer.Size-in.offset)
	in.LoadWith(in.load)
	return err
}

// LoadWith is [snapshot.Incoming.LoadWith]. All value files are in place before load is called.
func (in *Incoming) LoadWith(load func(*snapshot.Reader)) {
	in.load = load
	if in.snapshot != nil {
		in.snapshot.LoadWith(load)
	}
}

// WriteThrough sets whether later writes wait for the disk; see [writeThroughFS].
func (in *Incoming) WriteThrough(on bool) { in.fs.on = on }

// Offer identifies the transfer.
func (in *Incoming) Offer() Offer { return in.offer }

// Files returns the value files of the snapshot, once the manifest has arrived.
func (in *Incoming) Files() []cold.FileInfo { return in.files }

// Offset returns the offset of the next chunk.
func (in *Incoming) Offset() int64 {
	if in.snapshot == nil {
		return in.offset
	}
	return in.offset + in.snapshot.Offset()
}

// Write takes the result of [Manifest.ReadChunk].
func (in *Incoming) Write(offset int64, chunk []byte) error {
	if offset != in.Offset() {
		return fmt.Errorf("%d bytes at offset %d, expected at %d: %w", len(chunk), offset, in.Offset(), snapshot.ErrNotContiguous)
	}
	if offset == 0 {
		if err := in.begin(bytes.HasPrefix(chunk, []byte(magic))); err != nil {
			return err
		}
	}
	switch {
	case in.snapshot != nil:
		return in.writeSnapshot(offset, chunk)
	case in.files == nil:
		return in.writeManifest(chunk)
	}
	return in.writeFile(chunk)
}

// begin corrects the guess of Receive about the first part.
func (in *Incoming) begin(hasManifest bool) error {
	if hasManifest {
		in.Close()
	} else if in.snapshot == nil {
		return in.beginSnapshot()
	}
	return nil
}

// writeSnapshot checks the space for the whole rest before its first chunk.
func (in *Incoming) writeSnapshot(offset int64, chunk []byte) error {
	if !in.fits {
		if err := in.disk.CheckSpace(in.Missing()); err != nil {
			return err
		}
		in.fits = true
	}
	return in.snapshot.Write(offset-in.offset, chunk)
}

func (in *Incoming) writeManifest(chunk []byte) error {
	in.manifest = append(in.manifest, chunk...)
	in.offset += int64(len(chunk))
	if incomplete(in.manifest) {
		return nil
	}
	m, err := decodeManifest(in.manifest)
	if err != nil {
		return err
	}
	if m.Slot != in.offer.Slot || m.Size() != in.offer.Size {
		return errManifest
	}
	in.files = m.Files
	disk := in.disk
	if err := vfs.WriteFile(disk.FS, filepath.Join(disk.Dir, manifestName), in.manifest); err != nil {
		return err
	}
	if err := in.sweep(); err != nil {
		return err
	}
	return disk.CheckSpace(in.Missing())
}

// Missing returns the bytes that the rest of the transfer adds to the disk. Before the manifest, it may be too high.
func (in *Incoming) Missing() int64 {
	missing := in.offer.Size - in.Offset()
	for _, f := range in.files[in.arrived:] {
		if valuefile.CheckPresent(in.disk.FS, in.disk.Dir, f) == nil {
			missing -= f.Size
		}
	}
	return missing
}

// writeFile skips at most one file for each chunk. The verification of all would outlast the patience of the leader.
func (in *Incoming) writeFile(chunk []byte) (err error) {
	info := in.files[in.arrived]
	if in.file == nil {
		if valuefile.Verify(in.disk.FS, in.disk.Dir, info) == nil {
			in.offset += info.Size
			return in.endFile(info, func() error { return nil })
		}
		in.file, err = in.disk.Receive(in.fs, info)
		if err != nil {
			return err
		}
	}
	if int64(len(chunk)) > in.file.Missing() {
		return fmt.Errorf("%d bytes at offset %d: %w", len(chunk), in.offset, snapshot.ErrTooLarge)
	}
	if _, err := in.file.Write(chunk); err != nil {
		return err
	}
	in.offset += int64(len(chunk))
	if in.file.Missing() > 0 {
		return nil
	}
	file := in.file
	in.file = nil
	if err := in.awaitVerdict(); err != nil {
		file.Abort()
		return err
	}
	return in.endFile(info, file.Finish)
}

// overlapBytes is the size from which a value file is fsynced and read back while the next one arrives.
const overlapBytes = 1 << 20

// awaitVerdict waits until all files that have arrived are verified.
func (in *Incoming) awaitVerdict() error {
	if in.verdict == nil {
		return nil
	}
	err := <-in.verdict
	in.verdict = nil
	if err != nil {
		return err
	}
	f, err := in.disk.Open(in.files[len(in.held)])
	if err != nil {
		return err
	}
	in.held = append(in.held, f)
	return nil
}

// endFile calls finish for a file whose bytes have all arrived. After the last file it begins the snapshot.
func (in *Incoming) endFile(info cold.FileInfo, finish func() error) error {
	if err := in.awaitVerdict(); err != nil {
		return err
	}
	verdict := make(chan error, 1)
	in.verdict = verdict
	in.arrived++
	more := in.arrived < len(in.files)
	if more && info.Size >= overlapBytes {
		go func() { verdict <- finish() }()
		return nil
	}
	verdict <- finish()
	if err := in.awaitVerdict(); err != nil || more {
		return err
	}
	if err := in.disk.FS.SyncDir(in.disk.Dir); err != nil {
		return err
	}
	return in.beginSnapshot()
}

// Finish is [snapshot.Incoming.Finish]. The value files stay in use until Close.
func (in *Incoming) Finish() (snapshot.Info, error) {
	if in.snapshot == nil {
		return snapshot.Info{}, snapshot.ErrIncomplete
	}
	for _, f := range in.files {
		if err := valuefile.CheckPresent(in.disk.FS, in.disk.Dir, f); err != nil {
			return snapshot.Info{}, err
		}
	}
	return in.snapshot.Finish()
}

// Close ends the transfer. A later one keeps the complete value files, and the received part of the snapshot.
func (in *Incoming) Close() {
	_ = in.awaitVerdict() // a file that has failed arrives again
	if in.file != nil {
		in.file.Abort()
		in.file = nil
	}
	if in.snapshot != nil {
		_ = in.snapshot.Close()
		in.snapshot = nil
	}
	for _, f := range in.held {
		f.Release()
	}
}

func storedManifest(f valuefile.Folder) (Manifest, error) {
	b, err := vfs.ReadFile(f.FS, filepath.Join(f.Dir, manifestName))
	if err != nil {
		return Manifest{}, err
	}
	return decodeManifest(b)
}

// Awaited returns the value files of the last transfer, unless [Forget] has ended it.
func Awaited(f valuefile.Folder) []cold.FileInfo {
	m, _ := storedManifest(f) // without it the files arrive again
	return m.Files
}

// Forget removes the manifest of the last transfer, unless its slot lies above that of a durable snapshot.
func Forget(f valuefile.Folder, through uint64) error {
	m, err := storedManifest(f)
	if errors.Is(err, fs.ErrNotExist) || m.Slot > through {
		return nil
	}
	return vfs.RemoveAll(f.FS, filepath.Join(f.Dir, manifestName))
}
