package rdb

import (
	"bufio"
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWrittenFiles(t *testing.T) {
	hash := Value{Strings: [][]byte{[]byte("a"), []byte("1"), []byte("b"), []byte("2")}, Dates: []int64{0, 258}}
	const head, tail = "\xfa\x01n\x01v" + "\xf5\x03lib" + "\xfe\x03\xfb\x01\x01" + "\xfc\x01\x02\x00\x00\x00\x00\x00\x00", "\xff"
	const date, none = "\x02\x01\x00\x00\x00\x00\x00\x00", "\xff\xff\xff\xff\xff\xff\xff\xff"
	for d, want := range map[Dialect]string{
		Redis74: "REDIS0012" + head + "\x18\x01h" + date + "\x02" + "\x00\x01a\x011" + "\x01\x01b\x012" + tail,
		Valkey9: "VALKEY080" + head + "\x16\x01h\x02" + "\x01a\x011" + none + "\x01b\x012" + date + tail,
	} {
		write := func(f *FileWriter) {
			f.Aux("n", "v")
			f.Library("lib")
			f.Database(3, 1, 1)
			f.Key([]byte("h"), 513, d.DatedHashKind(), func(w *Writer) { w.DatedHash(d.DatedHashKind(), 2, 258, hash.fields) })
		}
		var file []byte
		WriteFile(d, write, func(piece []byte) { file = append(file, piece...) })
		require.Equal(t, want, string(file[:len(file)-8]))
		require.EqualValues(t, len(file), FileSize(d, write))

		var read string
		require.NoError(t, ReadFile(bufio.NewReader(bytes.NewReader(file)), func(r *Record) error {
			read = fmt.Sprintf("%d %s %d %s %d", r.DB, r.Key, r.Expiry, r.Value.Strings, r.Value.Dates)
			return nil
		}))
		require.Equal(t, "3 h 513 [a 1 b 2] [0 258]", read)
	}
}

func TestALargeFileLeavesInPieces(t *testing.T) {
	value := bytes.Repeat([]byte("v"), 5*stepBytes)
	write := func(f *FileWriter) {
		f.Key([]byte("long"), 0, KindString, func(w *Writer) { w.String(value) })
		for range 50_000 {
			f.Key(nil, 0, KindString, func(w *Writer) { w.String(nil) })
		}
	}
	var file []byte
	WriteFile(Redis70, write, func(piece []byte) {
		require.LessOrEqual(t, len(piece), stepBytes+64)
		file = append(file, piece...)
	})
	require.EqualValues(t, len(file), FileSize(Redis70, write))
	require.NoError(t, ReadFile(bufio.NewReader(bytes.NewReader(file)), func(*Record) error { return nil }))
}
