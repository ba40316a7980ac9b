package rdb

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
)

const (
	packedNames  = " 0d 0d000000 0200 816102 816202 ff "
	packedValues = " 0e 0e000000 0300 0701 817802 0501 ff " // of template 7
	templateFile = "f2 07 02 0161 0162  1e 016b" + packedValues + "6b 05  79 412c  20 016c 07 0178 c005"
)

var templatePayloads = []string{
	"1d 00" + packedNames + packedValues, "1d 01 02 0161 0162" + packedValues, "1f 00" + packedNames + "0178 0135", "1f 01 02 0161 0162 0178 0135",
}

func TestHashesWithTemplates(t *testing.T) {
	want := Value{Kind: KindHash, Strings: words("a x b 5")}
	records, err := readRecords(bytes.NewReader(fileOf("REDIS0015", golden.Hex(templateFile))))
	require.NoError(t, err)
	require.Len(t, records, 2)
	require.Equal(t, []Value{want, want}, []Value{records[0].Value, records[1].Value})
	for _, payload := range templatePayloads {
		got, err := DecodeInParts(sealAs(15, payload), release.Current, unlimited{}, nil)
		require.NoError(t, err, payload)
		require.Equal(t, want, got)
		_, err = DecodeInParts(sealAs(15, payload), release.Third, unlimited{}, nil)
		require.ErrorIs(t, err, ErrFormat)
	}
	for _, wrong := range []string{"1e" + packedValues, "20 07 0178", "1d 01 01 0161" + packedValues, "1f 02", "1f 01 00", "1f 01 02 0161 0161 00 00", "1f 01 80ffffffff"} {
		_, err := DecodeInParts(sealAs(15, wrong), release.Current, unlimited{}, nil)
		require.ErrorIs(t, err, ErrFormat, wrong)
	}
}

func TestAChecksumOfZeroIsNone(t *testing.T) {
	payload := golden.Hex("00 0161 0e00 0000000000000000")
	_, err := DecodeInParts(payload, release.Current, unlimited{}, nil)
	require.NoError(t, err)
	_, err = DecodeInParts(payload, release.Third, unlimited{}, nil)
	require.ErrorIs(t, err, ErrFooter)
}

func TestAPathHashIsLeftOutByName(t *testing.T) {
	records, err := readRecords(bytes.NewReader(fileOf("VALKEY081", golden.Hex("17 0170 01 0161 01 0166 0176  00 016b 0176"))))
	require.NoError(t, err)
	require.Len(t, records, 2)
	require.ErrorContains(t, records[0].Foreign, "path hashes")
}

func FuzzTemplates(f *testing.F) {
	for _, seed := range append(templatePayloads, templateFile) {
		f.Add(golden.Hex(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = readRecords(bytes.NewReader(fileOf("REDIS0015", b)))
		if v, _, err := decodeParts(seal(slices.Clone(b), 15), 1<<20); err == nil && v.Kind == KindHash {
			require.Zero(t, len(v.Strings)%2)
		}
	})
}
