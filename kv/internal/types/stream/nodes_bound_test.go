package stream

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/stream"
)

func TestTheQuickBoundIsNeverBelowTheSizeOfANode(t *testing.T) {
	for _, length := range []int{0, 1, 3, 10, 63, 64, 125, 126, 127, 128, 4095, 4096, 16384} {
		for _, pairs := range []int{1, 61, 62, 128} {
			var measured node
			most := int64(emptyNodeBytes)
			for i, letter := range []byte("xx9") {
				texts := make([][]byte, 2*pairs)
				for j := range texts {
					texts[j] = bytes.Repeat([]byte{letter}, length)
				}
				e := stream.Entry{ID: stream.ID{Millis: uint64(i) << 20}, Fields: stream.NewFields(texts)}
				measured.add(e, math.MaxInt64)
				most += mostBytes(e, measured.first.ID)
				require.GreaterOrEqual(t, most, measured.bytes, "%d pairs of %d bytes", pairs, length)
			}
		}
	}
}
