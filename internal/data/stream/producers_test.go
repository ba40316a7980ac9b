package stream

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/golden"
)

var producerBytes = golden.Hex(`
	01 08  10                    0105 0106 00 00 0101
	01 07  15                    0164 0102 0101 00
	04 04  16 0170 69            0105 0106
	08 00  17 0170 0105 0106 69
	08 00  18 0105 0106 0170 69`)

func TestGoldenRowsOfProducers(t *testing.T) {
	c := &Content{Last: ID{5, 6}, Added: 1, Window: Window{100, 2, 1, 0}, Messages: []Message{{[]byte("p"), []byte("i"), ID{5, 6}}}}
	rows, err := c.Rows()
	require.NoError(t, err)
	require.Equal(t, producerBytes, sequence(rows).Pack(nil)[seq.PackedHead:])
	require.Equal(t, c, Read(sequence(rows)))
	require.NoError(t, Check(sequence(rows)))
	for i := range rows {
		require.Error(t, Check(sequence(slices.Delete(slices.Clone(rows), i, i+1))), "without row %d", i)
	}
	for i := range producerBytes {
		for _, value := range []byte{0, 1, 2, 9, headRow, windowRow, iidRow, producedRow, ageRow, ageRow + 1, 0xff} {
			b := bytes.Clone(producerBytes)
			b[i] = value
			requireVerdict(t, b)
		}
	}
}
