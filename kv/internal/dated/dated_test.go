package dated

import (
	"bytes"
	"encoding/hex"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
)

// lastName has the hash ffffffff.
var lastName = []byte("\xff\xff\xff\xff")

func sequence(entries []seq.Entry) seq.Seq { return (&seq.Seq{Form: Form}).Splice(0, 0, entries...) }

// example has the field a without a date, b with the date 5, and lastName with the date 7.
func example() []seq.Entry {
	a, b, five, seven := []byte("a"), []byte("b"), appendStamp(nil, 5), appendStamp(nil, 7)
	return []seq.Entry{
		{Key: fieldKeyOf(a), Value: []byte("1")},
		{Key: fieldKeyOf(b)},
		{Key: fieldKeyOf(lastName)},
		{Key: NameKey(b), Value: five},
		{Key: NameKey(lastName), Value: seven},
		{Key: TimeKey(seven, lastName)},
		{Key: TimeKey(five, b)},
		endRow(0),
	}
}

func encode(entries seq.Seq) (b []byte) {
	for _, e := range entries.Forward(0, entries.Len()) {
		b = e.Append(b)
	}
	return b
}

func check(entries seq.Seq) error {
	for _, e := range entries.Forward(0, entries.Len()) {
		if err := CheckEntry(&entries, e); err != nil {
			return err
		}
	}
	return CheckEnd(&entries)
}

func TestGolden(t *testing.T) {
	h := Read(sequence(example()))
	want := `05 01 c1d04330 61 31
		05 00 d280b0c4 62
		09 00 ffffffff 00 ffffffff
		06 08 ffffffff 01 62 7ffffffffffffffa
		09 08 ffffffff 01 ffffffff 7ffffffffffffff8
		11 00 ffffffff 02 7ffffffffffffff8 ffffffff
		0e 00 ffffffff 02 7ffffffffffffffa 62
		05 01 ffffffff 03 05`
	require.Equal(t, strings.Join(strings.Fields(want), ""), hex.EncodeToString(encode(h.Shifted(-3))))
}

func TestShiftsKeepDatesInRange(t *testing.T) {
	for shift, first := range map[int64]int64{0: 5, 100: 105, -6: 1, math.MinInt64: 1, math.MaxInt64: maxShift + 5} {
		h := Read(sequence(example()))
		shifted := h.Shifted(shift)
		require.NoError(t, check(shifted))
		require.Equal(t, first, First(&shifted))
		h = Read(shifted)
		require.Equal(t, first, h.DateOf([]byte("b")))
		n, _ := h.Expired(first)
		require.Positive(t, n)
	}
}

func TestCheckFindsEachMissingRow(t *testing.T) {
	require.NoError(t, check(sequence(example())))
	for i := 1; i < len(example()); i++ {
		require.Error(t, check(sequence(slices.Delete(example(), i, i+1))), "without row %d", i)
	}
}

// A sequence that passes the checks must not make any reader panic.
func FuzzCheckedHash(f *testing.F) {
	f.Add(encode(sequence(example())), int64(6))
	f.Fuzz(func(t *testing.T, b []byte, now int64) {
		rows, _ := seq.Decode(b, 1000)
		entries := sequence(rows)
		First(&entries)
		for i := 1; i < len(rows); i++ {
			if bytes.Compare(rows[i-1].Key, rows[i].Key) >= 0 {
				return
			}
		}
		if check(entries) != nil {
			return
		}
		h := Read(entries)
		n, _ := h.Expired(now)
		rest := h.WithoutEarliest(n)
		if n < h.Dates {
			require.NoError(t, check(rest))
		} else {
			require.Equal(t, h.Fields-n, rest.Len())
		}
	})
}
