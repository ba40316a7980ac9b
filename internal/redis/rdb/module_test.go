package rdb

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/datatype"
	"diskv/internal/golden"
	"diskv/internal/release"
)

// withToyRow gives the type toy-tally a row for the time of a test.
func withToyRow(tb testing.TB) {
	tb.Helper()
	row := &datatype.Rows[datatype.Limit-1]
	*row = datatype.Row{Name: "toy-tally", Level: release.Current}
	tb.Cleanup(func() { *row = datatype.Row{} })
}

var toyValue = Value{Kind: KindModule, Module: &Module{Name: "toy-tally", Version: 3, Items: []ModuleItem{
	{Tag: ModuleSigned, Number: 5}, {Tag: ModuleUnsigned, Number: 300}, {Tag: ModuleFloat, Number: uint64(math.Float32bits(1))},
	{Tag: ModuleDouble, Number: math.Float64bits(1)}, {Tag: ModuleText, Text: []byte("ab")},
}}}

func TestTheValueOfAModuleNeedsARowAndItsLevel(t *testing.T) {
	payload := toyValue.Encode()
	require.Equal(t, Seal(golden.Hex("07 81 b68cbeb5a965c803  01 05  02 412c  03 0000803f  04 000000000000f03f  05 026162  00")), payload)
	_, err := DecodeInParts(payload, release.Current, unlimited{}, nil)
	require.Equal(t, ForeignError("module type toy-tally"), err)

	withToyRow(t)
	v, err := DecodeInParts(payload, release.Current, unlimited{}, nil)
	require.NoError(t, err)
	require.Equal(t, toyValue, v)
	_, err = DecodeInParts(payload, release.Current-1, unlimited{}, nil)
	require.Equal(t, ForeignError("module type toy-tally"), err)
}

func FuzzModule(f *testing.F) {
	withToyRow(f)
	payload := toyValue.Encode()
	f.Add(payload[:len(payload)-footerSize])
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := DecodeInParts(Seal(b[:len(b):len(b)]), release.Current, new(allowance(1<<20)), nil)
		if err != nil || v.Kind != KindModule {
			return
		}
		again, err := DecodeInParts(v.Encode(), release.Current, unlimited{}, nil)
		require.NoError(t, err)
		require.Equal(t, v, again)
	})
}
