package aof

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// With rdbcompression lz4 or zstd, Valkey 9.2 compresses an RDB file as a whole:
//
//	"VCS" | version u8 | codec u8 | 0 | content u8 | one frame of the codec
const (
	compressedMagic   = "VCS"
	compressedVersion = 1
	codecLZ4          = 1
	codecZstd         = 2
	contentRDB        = 1
)

// IsCompressed reports whether the next bytes begin a file that Valkey has compressed.
func IsCompressed(in *bufio.Reader) bool {
	head, _ := in.Peek(len(compressedMagic))
	return bytes.Equal(head, []byte(compressedMagic))
}

// Decompress returns the content of such a file.
func Decompress(in io.Reader) (io.Reader, error) {
	var head struct{ version, codec, reserved, content byte }
	b := make([]byte, len(compressedMagic)+4)
	if _, err := io.ReadFull(in, b); err != nil {
		return nil, damagedFrame(err)
	}
	head.version, head.codec, head.reserved, head.content = b[3], b[4], b[5], b[6]
	switch known := head.version == compressedVersion && head.reserved == 0 && head.content == contentRDB; {
	case known && head.codec == codecLZ4:
		return frame{lz4.NewReader(in)}, nil
	case known && head.codec == codecZstd:
		r, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1)) // starts no goroutine, so it needs no Close
		return frame{r}, err
	}
	return nil, fmt.Errorf("it has a compression of Valkey that diskv lacks (%x): save it again after CONFIG SET rdbcompression yes", b[3:])
}

// frame words the errors of a decompression. They must not look like the end of a truncated append-only file.
type frame struct{ io.Reader }

func (f frame) Read(b []byte) (int, error) {
	n, err := f.Reader.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		err = damagedFrame(err)
	}
	return n, err
}

func damagedFrame(err error) error {
	return errors.New("the compressed data is damaged or incomplete: " + err.Error())
}

// decompressed returns the content of a compressed file in a temporary one, and nil for any other file.
func decompressed(f File) (_ *File, err error) {
	in := bufio.NewReaderSize(io.NewSectionReader(f, 0, f.size), 64<<10)
	if !IsCompressed(in) {
		return nil, nil //nolint:nilnil // the file stays as it is
	}
	content, err := Decompress(in)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name, err)
	}
	plain := &File{Name: f.Name + " (decompressed)"}
	plain.File, err = TemporaryFile()
	if err != nil {
		return nil, err
	}
	plain.size, err = io.Copy(plain.File, content)
	if err != nil {
		_ = plain.Close()
		return nil, fmt.Errorf("decompress %s to TMPDIR: %w", f.Name, err)
	}
	return plain, nil
}
