package session

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/record"
	"diskv/internal/redis/relay"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
)

const firstRound = relay.FirstShared

// addToRound records a new operation of a round.
func addToRound(tb testing.TB, table *Table, seq uint64, effect Effect, reply []byte) {
	tb.Helper()
	op, kept, refusal := table.AdmitToRound(bornAt(start, 1), seq, "ann", start)
	require.Empty(tb, refusal+string(kept))
	table.Record(op, 7, effect, reply, start)
	require.NoError(tb, table.Verify())
}

func recordOf(snapshot Snapshot) (written []byte) {
	snapshot.Write(image.NewWriter(func(b []byte) error {
		written = bytes.Clone(b)
		return nil
	}, false))
	return written
}

func readRecord(b []byte, level release.Level) (Table, error) {
	table, in := NewTable(), wire.NewReader(b)
	_, count := record.ReadHead(in)
	new(Reader).ReadRecord(in, count, level, func(e Session) { table.Restore(e) })
	return table, in.Close()
}

// roundOfAllKinds returns a table with each kind of entry, and a revocation.
func roundOfAllKinds(tb testing.TB) Table {
	tb.Helper()
	table := NewTable()
	addToRound(tb, &table, firstRound+1, Effect{}, []byte("gone"))
	table.Acknowledge(bornAt(start, 1))
	addToRound(tb, &table, firstRound+2, Effect{}, []byte("ok"))
	addToRound(tb, &table, firstRound+4, Effect{Kind: Read, Held: true}, bytes.Repeat([]byte("v"), 33))
	addToRound(tb, &table, firstRound+5, Effect{}, nil)
	addToRound(tb, &table, firstRound+6, Effect{Kind: Revoked}, []byte(relay.Revoked))
	return table
}

// The later operations of a round reach the tree only when somebody needs it.
func TestEveryUseOfTheTableSeesTheWholeRound(t *testing.T) {
	id, other := bornAt(start, 1), bornAt(start, 2)
	for name, use := range map[string]func(*Table){
		"nothing":         func(*Table) {},
		"another session": func(table *Table) { table.Restore(Session{ID: other, Seq: 1}) },
		"a removal":       func(table *Table) { table.forget(other) },
		"a renewal":       func(table *Table) { table.Renew(id, start) },
	} {
		eager, lazy := NewTable(), NewTable()
		for place := range uint64(4) {
			addToRound(t, &eager, firstRound+place, Effect{}, []byte("ok"))
			op, _, _ := lazy.AdmitToRound(id, firstRound+place, "ann", start)
			lazy.Record(op, 7, Effect{}, []byte("ok"), start)
		}
		require.True(t, lazy.isAhead)
		use(&eager)
		use(&lazy)
		require.Equal(t, recordOf(eager.Snapshot()), recordOf(lazy.Snapshot()), name)
		require.NoError(t, lazy.Verify(), name)
	}
}

func TestTheGoldenBytesOfARound(t *testing.T) {
	golden := "0068e5cf8b010000" + "0100000000000000" + "0610a5d4e8000000" + "0700" + // birth, random, number, shard
		"3e" + "00" + "0068e5cf8b010000" + "3f000000" + // flags, database, used, size of the entries
		"0100" + "02" + "00000000" + // place, state, reply
		"0200" + "00" + "02000000" + "6f6b" +
		"0400" + "01" + "21000000" + strings.Repeat("76", 33) +
		"0500" + "00" + "00000000" +
		"03000000" + "616e6e" // owner
	table := roundOfAllKinds(t)
	written := recordOf(table.Snapshot())
	require.Equal(t, golden, hex.EncodeToString(written[max(len(written)-len(golden)/2, 0):]))

	_, err := readRecord(written, release.Sixth)
	require.ErrorIs(t, err, image.ErrEntry)
	back, err := readRecord(written, release.SharedSessions)
	require.NoError(t, err)
	require.NoError(t, back.Verify())
	require.EqualValues(t, 33, back.HeldBytes())
	for place, want := range []string{CodeStaleSeq + " session", CodeStaleSeq + " session", "ok", relay.Revoked, "vvv", CodeReplyNotKept, relay.Revoked} {
		_, kept, refusal := back.AdmitToRound(bornAt(start, 1), firstRound+uint64(place), "ann", start)
		require.Contains(t, refusal+string(kept), want, place)
	}
}

func TestASnapshotKeepsItsPartOfARound(t *testing.T) {
	table := roundOfAllKinds(t)
	snapshot := table.Snapshot()
	before := recordOf(snapshot)
	addToRound(t, &table, firstRound+7, Effect{}, []byte("later"))
	table.dropHeld(bornAt(start, 1))
	addToRound(t, &table, relay.NextRound(firstRound), Effect{}, []byte("next"))
	require.Equal(t, before, recordOf(snapshot))
}

func FuzzReadRound(f *testing.F) {
	table := roundOfAllKinds(f)
	f.Add(recordOf(table.Snapshot()))
	f.Fuzz(func(t *testing.T, b []byte) {
		back, err := readRecord(b, release.Current)
		e := back.Get(bornAt(start, 1))
		if err != nil || back.Len() != 1 || e.Effect.Kind != Round {
			return
		}
		again, err := readRecord(recordOf(back.Snapshot()), release.Current)
		require.NoError(t, err)
		require.Equal(t, e, again.Get(e.ID))
		kept, refusal := e.recall(e.Seq)
		require.NotEmpty(t, refusal+string(kept), "its last number is used up")
		again.dropHeld(e.ID)
		require.Zero(t, again.HeldBytes())
	})
}
