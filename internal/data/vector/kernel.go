//go:build amd64 || arm64

package vector

import "unsafe"

// productBlocks adds the products of all whole blocks to zero sums, and returns the size of these blocks.
func productBlocks(s *sums, a, b []byte) (done int) {
	if len(a) < blockBytes || !hasKernels {
		return 0
	}
	productKernel(s, &a[0], &b[0], len(a)/blockBytes)
	return len(a) / blockBytes * blockBytes
}

// squareBlocks is productBlocks for the squares of the differences.
func squareBlocks(s *sums, a, b []byte) (done int) {
	if len(a) < blockBytes || !hasKernels {
		return 0
	}
	squareKernel(s, &a[0], &b[0], len(a)/blockBytes)
	return len(a) / blockBytes * blockBytes
}

//go:noescape
func productKernel(s *sums, a, b *byte, blocks int)

//go:noescape
func squareKernel(s *sums, a, b *byte, blocks int)

// codeProduct returns the inner product of the elements of two codes, and prefetches those of a later one.
func codeProduct(a, b, later []byte) int32 {
	if !hasKernels {
		return portableCodeProduct(a, b)
	}
	return codeKernel(&a[0], &b[0], &later[0], len(a)/codeBlock)
}

//go:noescape
func codeKernel(a, b, later *byte, blocks int) int32

// prefetch asks for each cache line of some bytes, and does not wait.
//
//go:noescape
func prefetch(from unsafe.Pointer, size uintptr)
