package migrate_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"
)

// The groups are at level 0.1, whose state would install the value.
func TestInconsistentValueIsNotProposed(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.faults = false
	source, taker := w.groups[0], w.groups[1]
	w.give(source.id)
	w.until("the beginning", w.settled)
	require.Equal(t, ":2\r\n", source.command("HSET", "key", "field-1", "v", "field-2", "v"))
	w.spoil = func(chunk []byte) {
		copy(chunk, bytes.ReplaceAll(chunk, []byte("field-2"), []byte("field-1")))
		end := len(chunk) - 4
		binary.LittleEndian.PutUint32(chunk[end:], crc32.Checksum(chunk[:end], crc32.MakeTable(crc32.Castagnoli)))
	}
	w.give(taker.id)
	w.until("the refusal", func() bool { return taker.mover.Problem() != "" })
	require.Contains(t, taker.mover.Problem(), `group 1 sends an inconsistent value (hash "key": entry 1 repeats a name)`)
	require.Zero(t, taker.store.Keys())

	w.spoil = nil
	w.until("a sound member answers", w.settled)
	require.Equal(t, "$1\r\nv\r\n", taker.command("HGET", "key", "field-2"))
	require.Empty(t, taker.mover.Problem())
}
