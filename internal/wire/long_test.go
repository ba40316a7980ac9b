package wire_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/wire"
)

func TestAppendLongIsAppend(t *testing.T) {
	long := bytes.Repeat([]byte("0123456"), wire.LongBytes/3)
	for _, dst := range [][]byte{nil, []byte("a"), long, make([]byte, 1, len(long)+1)} {
		for _, b := range [][]byte{nil, long[:wire.LongBytes], long} {
			require.True(t, bytes.Equal(slices.Concat(dst, b), wire.AppendLong(dst, b)))
		}
	}
}
