package session

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
)

const start = 1_700_000_000_000 // ms

func bornAt(ms int64, n uint64) ID { return NewID(ms*nanosPerMilli, n) }

// do runs an operation as a store does, and returns the kept reply, the refusal, or "executed".
func do(t *testing.T, table *Table, id ID, seq uint64, owner string, reply []byte, now int64) string {
	t.Helper()
	op, kept, refusal := table.Admit(id, seq, owner, now)
	if refusal != "" || kept != nil {
		return refusal + string(kept)
	}
	before := table.Bytes()
	grown, due := table.Record(op, 7, Effect{}, reply, now)
	require.Equal(t, table.Bytes()-before, grown)
	require.LessOrEqual(t, due, id.end()-table.Offset())
	require.NoError(t, table.Verify())
	return "executed"
}

func TestAnOperationIsExecutedOnce(t *testing.T) {
	table, id := NewTable(), bornAt(start, 1)
	require.Equal(t, "executed", do(t, &table, id, 2, "ann", []byte("first"), start))
	require.Equal(t, "first", do(t, &table, id, 2, "ann", nil, start))
	require.Contains(t, do(t, &table, id, 1, "ann", nil, start), CodeStaleSeq)
	require.Equal(t, errForeign, do(t, &table, id, 2, "bob", nil, start))
	require.Equal(t, "executed", do(t, &table, id, 5, "", nil, start))
	require.Contains(t, do(t, &table, id, 5, "ann", nil, start), CodeReplyNotKept)
	require.Equal(t, errForeign, do(t, &table, id, 6, "bob", nil, start), "an operation without an owner leaves the claim")
}

func TestSessionsLiveInSessionTime(t *testing.T) {
	table, id := NewTable(), bornAt(start, 1)
	require.Contains(t, do(t, &table, id, 1, "", nil, 0), CodeInvalid)
	table.SetOffset(start)
	require.Equal(t, "executed", do(t, &table, id, 1, "", nil, 0))
	require.Equal(t, Lifetime.Milliseconds(), table.NextEnd())
	require.Contains(t, do(t, &table, id, 2, "", nil, table.NextEnd()), CodeExpired)
	grown, due := table.ExpireOldest()
	require.Equal(t, []int64{-entryOverhead, math.MaxInt64}, []int64{grown, due})
}

func TestTheMarkRefusesOnlyUnknownSessionsUpToItsBirth(t *testing.T) {
	table, idle, busy := NewTable(), bornAt(start, 1), bornAt(start, 2)
	do(t, &table, idle, 1, "", nil, start)
	do(t, &table, busy, 1, "", nil, start+1)
	table.Evict(table.longestIdle())
	require.Equal(t, idle.birth, table.mark.birth)
	require.Contains(t, do(t, &table, idle, 1, "", nil, start+1), CodeExpired)
	require.Contains(t, do(t, &table, bornAt(start, 3), 1, "", nil, start+1), CodeExpired)
	require.Equal(t, "executed", do(t, &table, busy, 2, "", nil, start+1))
	require.Equal(t, "executed", do(t, &table, bornAt(start+1, 3), 1, "", nil, start+1))
}

func TestTheLaterOperationWinsAMerge(t *testing.T) {
	table, id := NewTable(), bornAt(start, 1)
	do(t, &table, id, 2, "", nil, start)
	for _, e := range []Session{{Seq: 1, Reply: []byte("older")}, {Seq: 2, Reply: []byte("kept")}, {Seq: 2}} {
		e.ID = id
		table.Merge(e, start)
	}
	require.Equal(t, "kept", do(t, &table, id, 2, "", nil, start))
}

func TestOnlyOldRepliesAreTrimmed(t *testing.T) {
	table := NewTable()
	for n := range uint64(3) {
		do(t, &table, bornAt(start, n), 1, "", make([]byte, minReplies/2), start+int64(n))
	}
	dropped, _ := table.TrimReplies(1, start+retryMillis-1)
	require.Zero(t, dropped)
	dropped, grown := table.TrimReplies(1, start+2*retryMillis)
	require.Equal(t, []int64{1, -minReplies / 2}, []int64{int64(dropped), grown})
	require.Contains(t, do(t, &table, bornAt(start, 0), 1, "", nil, start), CodeReplyNotKept)
}

func TestASnapshotKeepsItsMomentThroughRecords(t *testing.T) {
	table, id := NewTable(), bornAt(start, 1)
	do(t, &table, id, 1, "ann", []byte("first"), start)
	snapshot := table.Snapshot()
	do(t, &table, id, 2, "ann", []byte("second"), start)

	for level, want := range map[release.Level]error{release.Initial: image.ErrEntry, release.SessionOwners: nil} {
		back := NewTable()
		w := image.NewWriter(func(b []byte) error {
			in := wire.NewReader(b)
			_, count := record.ReadHead(in)
			new(Reader).ReadRecord(in, count, level, func(e Session) { back.Restore(e) })
			return in.Close()
		}, false)
		snapshot.Write(w)
		if require.ErrorIs(t, w.Err(), want); want == nil {
			require.Equal(t, "first", do(t, &back, id, 1, "ann", nil, start))
			require.Equal(t, snapshot.Bytes(), back.Bytes())
		}
	}
}
