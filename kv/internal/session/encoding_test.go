package session

import (
	"encoding/hex"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/wire"
	"diskv/kv/internal/image"
)

func TestTheGoldenBytesOfAHeldPop(t *testing.T) {
	const golden = "0068e5cf8b010000" + "0100000000000000" + "0200000000000000" + "0700" + // birth, random, number, shard
		"aa" + "03" + "0068e5cf8b010000" + // flags, database, used
		"03000000" + "6a6f62" + "03000000" + "616e6e" + "01000000" + "71" // reply, owner, key
	effect := Effect{Kind: PoppedFirst, DB: 3, Key: "q", Held: true}
	table := NewTable()
	op, _, _ := table.Admit(bornAt(start, 1), 2, "ann", start)
	table.Record(op, 7, effect, []byte("job"), start)
	var written string
	snapshot := table.Snapshot()
	snapshot.Write(image.NewWriter(func(record []byte) error {
		written = hex.EncodeToString(record)
		return nil
	}, false))
	require.Equal(t, golden, written[max(len(written)-len(golden), 0):])

	entry, err := hex.DecodeString(golden)
	require.NoError(t, err)
	read, valid := ReadEntry(wire.NewReader(entry))
	require.True(t, valid)
	require.Equal(t, effect, read.Effect)
}

func TestIDsReadBack(t *testing.T) {
	const birth = int64(1_700_000_000 * time.Second)
	id := NewID(birth, 0xabcdef)
	require.Equal(t, "0000018bcfe568000000000000abcdef", id.String())
	back, err := ParseID([]byte(id.String()))
	require.NoError(t, err)
	require.Equal(t, id, back)
	require.Equal(t, birth, id.Birth())
	require.True(t, id.IsValid())
	require.False(t, ID{}.IsValid())
	require.Negative(t, id.Compare(NewID(birth, 0xabcdf0)))
	require.Positive(t, id.Compare(NewID(birth-int64(time.Second), 0xffffff)))
}
