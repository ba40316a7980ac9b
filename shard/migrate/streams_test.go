package migrate_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard/migrate"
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
	taker.mover.MeasureShards(taker.store, 0)
	w.give(taker.id)
	w.until("the refusal", func() bool { return taker.mover.Problem() != "" })
	require.Contains(t, taker.mover.Problem(), `group 1 sends an inconsistent value (hash "key": entry 1 repeats a name)`)
	require.Zero(t, taker.store.Keys())

	w.spoil = nil
	w.until("a sound member answers", w.settled)
	require.Equal(t, "$1\r\nv\r\n", taker.command("HGET", "key", "field-2"))
	require.Empty(t, taker.mover.Problem())
}

// A call-off moves the cursor, and its thaw makes the source forget the old one. A restart of the stream would give up shards.
func TestGoneCountsOnlyForThePresentCursor(t *testing.T) {
	for _, calledOff := range []bool{false, true} {
		w := newWorld(t, 1, 2)
		w.faults = false
		source, taker := w.groups[0], w.groups[1]
		w.give(source.id)
		w.until("the beginning", w.settled)
		var pull *migrate.Request
		w.keeps = func(req migrate.Request) bool {
			if string(req.Args[0]) == "DISKV.PULL" {
				pull = &req
			}
			return pull != nil
		}
		w.give(taker.id)
		w.until("a question", func() bool { return pull != nil })

		state := taker.store.Migration()
		if calledOff {
			state.Incoming = slices.Clone(state.Incoming)
			state.Incoming[0].Cursor = []byte{4, 3, 0, 0, 0} // the start of a later batch
		}
		taker.mover.Step(w.now, true, taker.incarnation, state)
		taker.mover.Answered(pull.ID, fail(migrate.Gone(source.id)), nil)
		out := taker.mover.Step(w.now, true, taker.incarnation, state)
		require.Equal(t, calledOff, len(out.Propose) == 0)
	}
}

func TestALowDiskStopsABatch(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.faults = false
	source, taker := w.groups[0], w.groups[1]
	w.give(source.id)
	w.until("the beginning", w.settled)
	for range 100 {
		source.command("RPUSH", "key", strings.Repeat("x", 200))
	}
	w.give(taker.id)
	w.until("the freeze", func() bool { return w.serving("key") == nil })
	empty := taker.store.Memory()
	w.until("the first chunks", func() bool { return taker.store.Memory() > empty+2000 })
	taker.mover.SetDisk(migrate.Disk{Low: true})
	for range 5000 {
		w.step()
	}
	require.Nil(t, w.serving("key"))
	require.Less(t, taker.store.Memory(), empty+10_000)
	taker.mover.SetDisk(migrate.Disk{})
	w.until("the arrival", w.settled)
	require.Equal(t, ":100\r\n", taker.command("LLEN", "key"))
}
