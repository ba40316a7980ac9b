//go:build !amd64 && !arm64

package vector

func productBlocks(*sums, []byte, []byte) (done int) { return 0 }
func squareBlocks(*sums, []byte, []byte) (done int)  { return 0 }

func codeProduct(a, b []byte) int32 { return portableCodeProduct(a, b) }
func prefetch([]byte)               {}
