package aof

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
)

func TestCompressedBaseOfValkey(t *testing.T) {
	plain := base(t, "SET a 1", "SET b 2")
	for _, codec := range []byte{codecLZ4, codecZstd} {
		file := bytes.NewBuffer([]byte{'V', 'C', 'S', 1, codec, 0, 1})
		var w io.WriteCloser = lz4.NewWriter(file)
		if codec == codecZstd {
			w, _ = zstd.NewWriter(file, zstd.WithEncoderConcurrency(1))
		}
		_, err := w.Write(plain)
		require.NoError(t, err)
		require.NoError(t, w.Close())
		got, err := content(t, 0, file.Bytes(), commands("INCR a"))
		require.NoError(t, err)
		require.Equal(t, []string{"0 a 0 [2]", "0 b 0 [2]"}, got)

		flipped := slices.Clone(file.Bytes())
		flipped[len(flipped)/2] ^= 1
		for _, damaged := range [][]byte{flipped, file.Bytes()[:5], file.Bytes()[:file.Len()/2]} {
			_, err := content(t, 0, damaged)
			require.ErrorContains(t, err, "damaged or incomplete")
		}
	}
	_, err := content(t, 0, []byte("VCS\x01\x09\x00\x01"))
	require.ErrorContains(t, err, "rdbcompression yes")
}

// The second block of the frame repeats the bytes of the first.
func TestLinkedBlocksOfLZ4(t *testing.T) {
	r, err := Decompress(bytes.NewReader(golden.Hex("56435301010001 04224d18 4040c0 04000080 61626364 09000000 000400 506566676869 00000000")))
	require.NoError(t, err)
	got, err := io.ReadAll(r)
	require.NoError(t, err)
	require.Equal(t, "abcdabcdefghi", string(got))
}

func TestDeepPathsAreFollowedOrNoted(t *testing.T) {
	head := func(version string) []byte {
		return slices.Concat([]byte("REDIS0017\xfa\x09redis-ver\x06"+version+"\xff"), make([]byte, 8))
	}
	// A later command fails unless the path exists.
	edits := commands("JSON.SET d $ {}", "JSON.SET d $.a.b true", "JSON.TOGGLE d .a.b", "DEL d")
	got, err := content(t, 0, head("8.12.0"), edits)
	require.NoError(t, err)
	require.Empty(t, got)

	const doubt = `key "d" in database 0: JSON.NUMINCRBY` + doubtfulEdit
	several := commands(`JSON.SET d $ [{"n":1},{}]`, "JSON.NUMINCRBY d $[*].n 1", "DEL d")
	for version, want := range map[string][]string{"8.12.0": {doubt}, "8.10.0": nil} {
		got, err = content(t, 0, head(version), several)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	got, err = content(t, 0, commands("JSON.SET d $ {}", "JSON.NUMINCRBY d $.n 1", "DEL d"))
	require.NoError(t, err)
	require.Contains(t, got, doubt)
}
