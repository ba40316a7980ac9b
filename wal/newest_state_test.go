package wal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every segment begins with the newest state. After a drop, the log must begin with the
// state of that time and keep all records that were not dropped.
func TestDroppedSegmentsTakeNoStateWithThem(t *testing.T) {
	dir := tempDir(t)
	o := quiet()
	o.SegmentBytes = 1000
	a := watch(&o)
	l, err := Create(dir, testID, []byte("s0"), o)
	require.NoError(t, err)
	for i := range uint64(40) {
		tag := i + 1
		if i%4 == 3 {
			tag -= 2 // accepts a slot again
		}
		require.True(t, a.wait(l.Append([]Record{data(tag, strings.Repeat("v", 300)), state(fmt.Sprint("s", i+1))})))
	}
	require.NoError(t, l.DropThrough(20))
	first := firstIndex(l)
	require.Greater(t, first, uint64(20), "most covered records are dropped")
	require.LessOrEqual(t, first, uint64(41), "the records from tag 21 on remain")
	require.NoError(t, l.Close())

	got, report := reopen(t, dir)
	require.Equal(t, first, report.FirstIndex)
	require.EqualValues(t, 80, report.LastIndex)
	require.Equal(t, fmt.Sprintf(`%d state tag 0 "s%d"`, first-1, (first-1)/2), got[0])
	require.Len(t, got, int(80-first)+2)
}
