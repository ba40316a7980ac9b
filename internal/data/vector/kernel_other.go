//go:build !amd64 && !arm64

package vector

import "unsafe"

func productBlocks(*sums, []byte, []byte) (done int) { return 0 }
func squareBlocks(*sums, []byte, []byte) (done int)  { return 0 }

func codeProduct(a, b, _ []byte) int32 { return portableCodeProduct(a, b) }
func prefetch(unsafe.Pointer, uintptr) {}
