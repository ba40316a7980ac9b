package valuefile

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/internal/state/cold"
)

var (
	goldenID   = cold.FileID{1, 2}
	goldenFile = golden.Hex(`
		6469736b7676616c 0100 0000 aa26ad19 // magic, version, reserved, CRC
		01020000000000000000000000000000    // id
		68656c6c6f 776f726c64               // two values
		23ebdd2c                            // CRC of the only block`)
)

func encode(tb testing.TB, values ...[]byte) []byte {
	tb.Helper()
	var b bytes.Buffer
	e := newEncoder(&b, goldenID)
	for _, v := range values {
		_, err := e.Append(v)
		require.NoError(tb, err)
	}
	require.NoError(tb, e.end())
	require.EqualValues(tb, b.Len(), e.info.Size)
	return b.Bytes()
}

func readerOf(b []byte) reader {
	return reader{bytes.NewReader(b), "f", cold.FileInfo{ID: goldenID, Size: int64(len(b))}}
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestGoldenBytes(t *testing.T) {
	require.Equal(t, goldenFile, encode(t, []byte("hello"), []byte("world")))
	require.NoError(t, readerOf(goldenFile).verify())
}

func TestEveryFlippedBitAndEveryCutIsDamage(t *testing.T) {
	for bit := range 8 * len(goldenFile) {
		b := bytes.Clone(goldenFile)
		b[bit/8] ^= 1 << (bit % 8)
		require.True(t, IsDamage(readerOf(b).verify()), "bit %d", bit)
	}
	for n := range goldenFile {
		r := readerOf(goldenFile)
		r.from = bytes.NewReader(goldenFile[:n])
		require.True(t, IsDamage(r.verify()), "%d bytes", n)
		require.NotErrorIs(t, r.verify(), io.EOF)
	}
}

func TestNewerVersionIsNoDamage(t *testing.T) {
	err := readerOf(append(appendPrefix(nil, version+1), goldenFile[prefixBytes:]...)).verify()
	require.ErrorIs(t, err, release.ErrOther)
	require.False(t, IsDamage(err))
}

func TestBodiesAroundTheEndOfABlock(t *testing.T) {
	for _, body := range []int{blockBytes - 1, blockBytes, blockBytes + 1, ioBytes - 3, ioBytes, ioBytes + 1, 2*ioBytes + 5} {
		b := encode(t, random(body-headerBytes))
		r := readerOf(b)
		require.EqualValues(t, body, r.bodyBytes())
		require.NoError(t, r.verify())
		for _, at := range []int{1, blockBytes, body - 1, body, len(b) - 1} {
			front, err := r.readRange(nil, 0, int64(at))
			require.NoError(t, err)
			back, err := r.readRange(nil, int64(at), r.info.Size)
			require.NoError(t, err)
			require.True(t, bytes.Equal(b, append(front, back...)), "body %d, cut at %d", body, at)
		}
		b[body-1]++
		require.True(t, IsDamage(r.verify()))
	}
}

func FuzzVerify(f *testing.F) {
	f.Add(goldenFile)
	f.Fuzz(func(t *testing.T, b []byte) {
		r := readerOf(b)
		_, inRange := r.readRange(nil, 0, r.info.Size)
		require.Equal(t, r.verify(), inRange)
		if inRange == nil {
			require.True(t, bytes.HasPrefix(b, encode(t, b[headerBytes:r.bodyBytes()])))
		}
	})
}
