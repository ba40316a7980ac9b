package valuefile

import (
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
)

// ReadChunk returns up to limit bytes of a file for a peer. It verifies them and marks a damaged file, because the peer
// would otherwise refuse the same bytes for ever. The result may use the memory of buffer.
func (d *Disk) ReadChunk(buffer []byte, info cold.FileInfo, offset int64, limit int) ([]byte, error) {
	path := Path(d.Dir, info.ID)
	from, err := vfs.Open(d.FS, path) // with read-ahead
	if err != nil {
		return nil, err
	}
	defer from.Close()
	chunk, err := reader{from, path, info}.readRange(buffer, offset, min(offset+int64(limit), info.Size))
	if f := d.lookup(info.ID); f != nil && IsDamage(err) {
		f.MarkDamaged(err)
	}
	return chunk, err
}

// Incoming is a file that arrives from a peer.
type Incoming struct {
	disk *Disk
	info cold.FileInfo
	out  *output
}

// Receive begins a file that will replace any other copy, and writes it through a wrapper of the disk's file system.
// The caller must keep it from sweeps.
func (d *Disk) Receive(fsys vfs.FS, info cold.FileInfo) (*Incoming, error) {
	folder := d.Folder
	folder.FS = fsys
	out, err := folder.create(info.ID.String() + Suffix + suffixPart)
	if err != nil {
		return nil, err
	}
	return &Incoming{d, info, out}, nil
}

// Write appends bytes.
func (in *Incoming) Write(b []byte) (int, error) { return in.out.Write(b) }

// Missing returns the number of bytes that have yet to arrive.
func (in *Incoming) Missing() int64 { return in.info.Size - in.out.size }

// Finish verifies the file, and gives it its name. It is durable after an fsync of the directory.
func (in *Incoming) Finish() error {
	if err := in.out.secure(in.info); err != nil {
		in.Abort()
		return err
	}
	if err := in.disk.publish(in.out, in.info.ID); err != nil {
		return err
	}
	if f := in.disk.lookup(in.info.ID); f != nil {
		f.damage.Store(nil)
	}
	return nil
}

// Abort removes the file, in place of Finish.
func (in *Incoming) Abort() { in.out.discard() }
