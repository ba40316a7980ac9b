package snapshot

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/s2"

	"diskv/internal/sys/vfs"
	"diskv/internal/wire"
)

// Create writes a snapshot into the existing directory dir. When it returns, the file is
// durable and was read back. Create calls write once, in the same goroutine, and write
// calls add for each record in the order of [Reader.Next]. add copies the record, which may
// be empty and has at most [MaxRecord] bytes.
//
// The file has a temporary name until the last step. After any error, including one of
// write or add, Create removes it and dir is unchanged. One case differs: if only the sync
// of the directory fails, the complete file has its final name, but a power cut may undo
// the rename.
//
// Create replaces an existing snapshot of the same slot. Snapshots of other slots stay
// until [Clean].
func Create(fsys vfs.FS, dir string, h Header, write func(add func(record []byte) error) error) (info Info, err error) {
	fsys = cmp.Or(fsys, vfs.OS)
	temp, path := tempPath(dir, h.Slot), Path(dir, h.Slot)
	err = vfs.Replace(fsys, temp, path, func(f vfs.File) (err error) {
		info, err = fill(f, temp, h, write)
		return err
	})
	if err != nil {
		return Info{}, fmt.Errorf("create snapshot at slot %d: %w", h.Slot, err)
	}
	info.Path = path
	return info, nil
}

// CreateAs is [Create] for a real file with any name, outside a replica's directory.
// Without replace, the error for an existing file matches fs.ErrExist.
func CreateAs(file string, replace bool, h Header, write func(add func(record []byte) error) error) (info Info, err error) {
	err = vfs.Export(file, 0o640, replace, func(f vfs.File) (err error) {
		info, err = fill(f, file, h, write)
		return err
	})
	if err != nil {
		return Info{}, fmt.Errorf("create snapshot: %w", err)
	}
	return info, nil
}

// fill writes a complete snapshot to an empty file, and reads it back from the disk.
func fill(f vfs.File, path string, h Header, write func(add func(record []byte) error) error) (Info, error) {
	digest, err := encode(&pacedFile{pacer: pacer{f: f}}, h, write)
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		return Info{}, err
	}
	return readBack(path, f, digest, nil)
}

// encode writes a complete snapshot.
func encode(to io.Writer, h Header, write func(add func(record []byte) error) error) (digest [32]byte, _ error) {
	if len(h.State) > MaxState {
		return digest, fmt.Errorf("state of %d bytes, at most %d: %w", len(h.State), MaxState, ErrTooLarge)
	}
	v := versionFor(h)
	w := &writer{to: to, version: v, sum: newDigester(v)}
	if err := w.write(appendHeader(nil, h)); err != nil {
		return digest, err
	}
	err := write(w.add)
	if err == nil {
		err = w.err // write may have ignored the error of add
	}
	if err == nil {
		err = w.flush()
	}
	if err == nil {
		err = w.end()
	}
	w.err = errAddLate
	return w.foot.digest, err
}

var errAddLate = errors.New("add was called after write returned")

// writer packs records into blocks.
type writer struct {
	to      io.Writer
	version version
	sum     digester // of all bytes written
	off     int64    // bytes written
	raw     []byte   // whole records for the next block, uncompressed
	out     []byte   // buffer for an encoded block
	foot    footer
	err     error // the first error; nothing is written after it
}

func (w *writer) add(record []byte) error {
	if w.err != nil {
		return w.err
	}
	if len(record) > MaxRecord {
		w.err = fmt.Errorf("record of %d bytes, at most %d: %w", len(record), MaxRecord, ErrTooLarge)
		return w.err
	}
	if len(w.raw)+lengthSize+len(record) > maxBlock {
		w.err = w.flush()
		if w.err != nil {
			return w.err
		}
	}
	w.foot.records++
	w.foot.rawBytes += uint64(len(record))
	if lengthSize+len(record) > maxBlock {
		w.err = w.long(record)
		return w.err
	}
	w.raw = wire.AppendBytes(w.raw, record)
	return nil
}

// long writes a record that is too large for one block.
func (w *writer) long(record []byte) error {
	const first = maxBlock - lengthSize
	w.raw = binary.LittleEndian.AppendUint32(w.raw[:0], uint32(len(record)))
	w.raw = append(w.raw, record[:first]...)
	err := w.block(blockLong, w.raw)
	w.raw = w.raw[:0]
	for rest := record[first:]; err == nil && len(rest) > 0; {
		n := min(len(rest), maxBlock)
		err = w.block(blockMore, rest[:n])
		rest = rest[n:]
	}
	return err
}

// flush writes the buffered records as a block.
func (w *writer) flush() error {
	if len(w.raw) == 0 {
		return nil
	}
	err := w.block(blockRecords, w.raw)
	w.raw = w.raw[:0]
	return err
}

func (w *writer) block(kind blockType, raw []byte) error {
	if w.out == nil {
		w.out = make([]byte, blockHeadSize+s2.MaxEncodedLen(maxBlock))
	}
	h := blockHead{kind: kind, codec: codecS2, raw: len(raw)}
	body := w.out[blockHeadSize:]
	h.stored = len(s2.Encode(body, raw)) //nolint:staticcheck // S2 is the format of snapshots
	if !w.version.worthCompressing(h.raw, h.stored) {
		h.codec, h.stored = codecStored, copy(body, raw)
	}
	h.rawSum = w.version.rawSum(h.codec, raw)
	appendBlockHead(w.out[:0], h)
	block := w.out[:blockHeadSize+h.stored]
	sealBlock(block, w.off)
	w.foot.blocks++
	return w.write(block)
}

// end writes the footer.
func (w *writer) end() error {
	w.foot.size = uint64(w.off) + footerSize
	counts := appendFooterCounts(nil, w.foot)
	w.sum.add(counts)
	w.foot.digest = w.sum.sum()
	return w.write(appendFooterEnd(counts, w.foot.digest))
}

func (w *writer) write(b []byte) error {
	w.sum.add(b)
	w.off += int64(len(b))
	_, err := w.to.Write(b)
	return err
}
