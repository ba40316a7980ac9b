package kv_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

// A member that restores an image must agree with one that has built the string in steps.
func TestLongStringsMatchAModel(t *testing.T) {
	m, random := newMachine(t), rand.New(rand.NewPCG(1, 1))
	var want []byte
	write := func(offset int, text string) {
		want = append(want, make([]byte, max(offset+len(text)-len(want), 0))...)
		copy(want[offset:], text)
	}
	for i := range 60 {
		image, work := m.store.Image(), m.store.Work()
		offset, text := random.IntN(len(want)+2000), strings.Repeat(fmt.Sprint(i), 1+random.IntN(2500))
		switch i % 3 {
		case 0:
			m.do("APPEND k " + text)
			write(len(want), text)
		case 1:
			m.do(fmt.Sprintf("SETRANGE k %d %s", offset, text))
			write(offset, text)
		default:
			m.do(fmt.Sprintf("BITFIELD k SET u16 %d 16706 SET u8 #%d 67", 8*offset, i))
			write(offset, "AB")
			write(i, "C")
		}
		other, err := restore(records(t, image))
		require.NoError(t, err)
		replay(other, m.slot-1, m.log[len(m.log)-1:])
		require.Equal(t, m.store.Effects(), other.Effects())
		require.Equal(t, m.store.Work()-work, other.Work())
		require.Equal(t, m.store.Digest(), other.Digest())
		require.Equal(t, fmt.Sprintf("$%d\r\n%s\r\n", len(want), want), m.do("GET k"))
	}
	require.Greater(t, len(want), 48<<10)
	kv.RequireInvariants(t, m.store)
	require.Contains(t, m.do("INCR k"), "not an integer")
	require.Contains(t, m.do("INCRBYFLOAT k 1"), "not a valid float")
	m.do("COPY k copy")
	m.do("SETRANGE k 40000 changed")
	require.Equal(t, ":0\r\n", m.doArgs(append(args(t, "DELIFEQ k"), want)))
	require.Equal(t, ":1\r\n", m.doArgs(append(args(t, "DELIFEQ copy"), want)))
}

func TestLongStringsCostTheirTouchedPages(t *testing.T) {
	m := newMachine(t)
	m.do("SETRANGE k 8000000 x")
	for _, line := range []string{
		"APPEND k x", "SETRANGE k 4092 xy", "GETRANGE k 4000 4200", "SETBIT k 9999999 1", "GETBIT k 9999999", "STRLEN k",
		"BITFIELD k INCRBY u8 0 1 INCRBY u8 60000000 1", "BITCOUNT k 5 9", "BITPOS k 1", "EXPIRE k 100", "PERSIST k",
		"OBJECT ENCODING k", "OBJECT REFCOUNT k", "INCR k", "DELIFEQ k x", "LCS k k", "RENAME k other",
	} {
		var before, after runtime.MemStats
		work := m.store.Work()
		runtime.ReadMemStats(&before)
		m.do(line)
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20), line)
		require.Less(t, m.store.Work()-work, int64(32<<10), line)
	}
}

func TestBitsBeyondTheLargestValue(t *testing.T) {
	m := newMachine(t)
	m.maxValue = 10
	require.Contains(t, m.do("SETBIT k 80 1"), "bit offset")
	require.Contains(t, m.do("BITFIELD k SET u1 79 1 SET u2 79 1"), "max-value-bytes")
	require.Equal(t, ":0\r\n", m.do("SETBIT k 79 1"))
}
