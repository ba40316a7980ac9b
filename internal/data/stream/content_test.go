package stream

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/golden"
)

func example() *Content {
	return &Content{
		Last: ID{0x102, 3}, MaxDeleted: ID{1, 0}, Added: 2,
		Entries: []Entry{{ID{0x102, 3}, NewFields([][]byte{[]byte("f"), {}})}},
		Groups: []GroupContent{{
			Group:     Group{[]byte("g"), ID{1, 0}, Unknown},
			Consumers: []Consumer{{[]byte("c"), 9, 9}},
			Pending:   []Pending{{ID{1, 0}, 8, 7, []byte("c")}},
		}},
	}
}

var exampleBytes = golden.Hex(`
	05 04  020102 0103           02 0166 00
	01 0a  10                    020102 0103 0101 00 0102
	02 04  11 67                 0101 00 00
	04 02  12 0167 63            0109
	06 05  13 0167 0101 00       0108 0107 63
	08 00  14 0167 0163 0101 00`)

func sequence(rows []seq.Entry) *seq.Seq { return new(new(seq.Seq).Splice(0, 0, rows...)) }

func TestGoldenRows(t *testing.T) {
	rows, err := example().Rows()
	require.NoError(t, err)
	require.Equal(t, exampleBytes, sequence(rows).Pack(nil)[seq.PackedHead:])
	require.Equal(t, example(), Read(sequence(rows)))
	require.NoError(t, Check(sequence(rows)))
	for i := 1; i < len(rows); i++ {
		require.Error(t, Check(sequence(slices.Delete(slices.Clone(rows), i, i+1))), "without row %d", i)
		swapped := slices.Clone(rows)
		swapped[i-1], swapped[i] = rows[i], rows[i-1]
		require.Error(t, Check(sequence(swapped)), "row %d comes early", i)
	}
}

func TestImpossibleStreamsHaveNoRows(t *testing.T) {
	for i, spoil := range []func(*Content){
		func(c *Content) { c.Entries = append(c.Entries, c.Entries...) },
		func(c *Content) { c.Entries[0].Fields = NewFields([][]byte{nil}) },
		func(c *Content) { c.Last.Seq-- },
		func(c *Content) { c.Added = 0 },
		func(c *Content) { c.Groups = append(c.Groups, c.Groups...) },
		func(c *Content) { c.Groups[0].Read-- },
		func(c *Content) { c.Groups[0].Consumers = nil },
	} {
		c := example()
		spoil(c)
		_, err := c.Rows()
		require.Error(t, err, i)
	}
}

func FuzzRows(f *testing.F) {
	f.Add(exampleBytes)
	f.Add(producerBytes)
	f.Fuzz(func(t *testing.T, b []byte) {
		if rows, ok := seq.Decode(b, 1000); ok && Check(sequence(rows)) == nil {
			n, size := Read(sequence(rows)).Size()
			require.Len(t, rows, n)
			require.LessOrEqual(t, len(b), size)
		}
	})
}

func FuzzKeysHaveTheOrderOfIDs(f *testing.F) {
	f.Add("255-256", "256", []byte("g"))
	f.Add("0", MaxID.String(), []byte("\xff\xff"))
	f.Fuzz(func(t *testing.T, first, second string, group []byte) {
		a, _ := ParseID([]byte(first), 0)
		b, _ := ParseID([]byte(second), 0)
		for _, table := range []Prefix{Entries, PendingIn(group)} {
			require.Equal(t, a.Compare(b), bytes.Compare(table.Key(a), table.Key(b)))
			require.Equal(t, b, table.ID(table.Key(b)))
			require.Negative(t, bytes.Compare(table.Key(b), table.End()))
		}
	})
}
