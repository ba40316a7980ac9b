//go:build !amd64 && !arm64

package vector

func productBlocks(*sums, []byte, []byte) (done int) { return 0 }
func squareBlocks(*sums, []byte, []byte) (done int)  { return 0 }
