package vfs

import (
	"fmt"
	"slices"
)

// ReadChunk returns up to limit bytes of a file, starting at off, in the memory of buffer if that is large enough.
// If the file becomes shorter meanwhile, it returns the bytes that it has got, and an error that matches io.EOF.
func ReadChunk(buffer []byte, fsys FS, path string, off int64, limit int) ([]byte, error) {
	f, err := Open(fsys, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	size := info.Size()
	if off < 0 || off > size || limit < 0 {
		return nil, fmt.Errorf("offset %d, limit %d: not in %s, which has %d bytes", off, limit, path, size)
	}
	want := int(min(int64(limit), size-off))
	chunk := slices.Grow(buffer[:0], want)[:want]
	if n, err := f.ReadAt(chunk, off); n < want {
		return chunk[:n], fmt.Errorf("%s at offset %d: %w", path, off, err)
	}
	return chunk, nil
}
