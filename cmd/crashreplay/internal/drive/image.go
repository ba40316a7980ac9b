package drive

import "bytes"

const blockSize = 4096

// block never changes once it is in an image, so images can share it.
type block [blockSize]byte

// image is the content of a drive, by the numbers of its blocks. It lacks those that nobody has written.
type image map[int64]*block

var (
	// zeros saves memory, because mkfs clears large areas.
	zeros = new(block)
	// oldData is not zeros, which would hide a file system that exposes unwritten blocks after a crash.
	oldData = (*block)(bytes.Repeat([]byte("old data"), blockSize/8))
)

func (m image) block(n int64) *block {
	if b, ok := m[n]; ok {
		return b
	}
	return oldData
}

func (m image) read(p []byte, offset int64) {
	for len(p) > 0 {
		n := copy(p, m.block(offset / blockSize)[offset%blockSize:])
		p = p[n:]
		offset += int64(n)
	}
}

func (m image) write(p []byte, offset int64) {
	for len(p) > 0 {
		b := new(*m.block(offset / blockSize))
		n := copy(b[offset%blockSize:], p)
		if *b == *zeros {
			b = zeros
		}
		m[offset/blockSize] = b
		p = p[n:]
		offset += int64(n)
	}
}

// share takes the blocks of a range from another image.
func (m image) share(from image, offset int64, length int) {
	for n := offset / blockSize; n*blockSize < offset+int64(length); n++ {
		m[n] = from.block(n)
	}
}
