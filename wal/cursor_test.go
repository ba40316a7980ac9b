package wal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
)

// readOn returns the payloads of the data records that a cursor has not seen yet.
func readOn(c *Cursor) (payloads []string, err error) {
	err = c.Read(func(r Record) error {
		if r.Type == TypeData {
			payloads = append(payloads, string(r.Payload))
		}
		return nil
	})
	return payloads, err
}

func TestCursorFollowsALogUntilThatDropsUnreadRecords(t *testing.T) {
	for name, o := range map[string]Options{"growing": quiet(), "preallocated": ahead()} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o.SegmentBytes = 256 << 10
				dir, acks, tag := filepath.Join(tempDir(t), "wal"), watch(&o), uint64(0)
				l, err := Create(dir, testID, []byte("state 0"), o)
				require.NoError(t, err)
				defer func() { require.NoError(t, l.Close()) }()
				write := func(sizes ...int) (payloads []string) {
					for _, size := range sizes {
						tag++
						payloads = append(payloads, strings.Repeat(string(rune('a'+tag%26)), size))
						ready(t, l)
						require.True(t, acks.wait(l.Append([]Record{data(tag, payloads[len(payloads)-1])})))
					}
					ready(t, l)
					synctest.Wait()
					return payloads
				}
				current, late := &Cursor{FS: vfs.OS, Dir: dir}, &Cursor{FS: vfs.OS, Dir: dir}
				_, err = readOn(late)
				require.NoError(t, err)
				// Frames end before, at and after the end of a read, and of a segment.
				for _, sizes := range [][]int{{1}, {}, {firstChunk - 60, 1, 1, 1}, {3 * largestChunk, 5}, {200 << 10, 200 << 10, 200 << 10, 7}} {
					want := write(sizes...)
					got, err := readOn(current)
					require.NoError(t, err)
					require.Equal(t, want, got)
					require.False(t, current.Torn())
				}
				require.NoError(t, l.DropThrough(tag-1))
				want := write(9)
				got, err := readOn(current)
				require.NoError(t, err)
				require.Equal(t, want, got)
				_, err = readOn(late)
				require.ErrorIs(t, err, ErrDropped)
			})
		})
	}
}

func TestCursorTellsATornEndFromDamage(t *testing.T) {
	dir, o := filepath.Join(tempDir(t), "wal"), quiet()
	o.SegmentBytes = 4 << 10
	long := strings.Repeat("x", 5<<10)
	fill(t, dir, o, []Record{data(1, long)}, []Record{data(2, long)}, []Record{data(3, "last")})
	spoil := func(text string) {
		files, err := filepath.Glob(filepath.Join(dir, "0*", "0*"))
		require.NoError(t, err)
		for _, file := range files {
			content, err := os.ReadFile(file)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(content), text, "????", 1)), 0o600))
		}
	}
	spoil("last")
	c := &Cursor{FS: vfs.OS, Dir: dir}
	got, err := readOn(c)
	require.NoError(t, err)
	require.Len(t, got, 2)
	require.True(t, c.Torn())

	spoil("xxxx")
	_, err = readOn(&Cursor{FS: vfs.OS, Dir: dir})
	require.ErrorAs(t, err, new(*CorruptionError))
}
