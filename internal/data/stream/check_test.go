package stream

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
)

// survivesRoundTrip is the definition of valid rows: their content has the same rows.
func survivesRoundTrip(rows []seq.Entry) bool {
	c := Read(sequence(rows))
	for i, e := range c.Entries {
		c.Entries[i].Fields = NewFields(slices.Collect(e.Fields.All()))
	}
	want, err := c.Rows()
	return err == nil && slices.EqualFunc(rows, want, equal)
}

// requireVerdict checks encoded rows as a whole, and one at a time.
func requireVerdict(t *testing.T, b []byte) {
	t.Helper()
	rows, ok := seq.Decode(b, 1000)
	if !ok {
		return
	}
	want := survivesRoundTrip(rows)
	require.Equal(t, want, Check(sequence(rows)) == nil, "%x", b)
	valid := true
	for i := 0; valid && i < len(rows); i++ {
		valid = CheckFrom(sequence(rows[:i+1]), i) == nil
	}
	require.Equal(t, want, valid && CheckEnd(sequence(rows)) == nil, "%x in parts", b)
}

func TestCheckOfEveryChangedByte(t *testing.T) {
	for i := range exampleBytes {
		for value := range 256 {
			b := bytes.Clone(exampleBytes)
			b[i] = byte(value)
			requireVerdict(t, b)
		}
		requireVerdict(t, exampleBytes[:i])
	}
}

func FuzzCheckInParts(f *testing.F) {
	f.Add(exampleBytes)
	f.Add(producerBytes)
	f.Fuzz(requireVerdict)
}
