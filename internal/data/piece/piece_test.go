package piece

import (
	"bytes"
	"math"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
)

type content struct {
	key, value, access string
	kind               uint8
	expiry             int64
	slot               uint64
	edited             bool
}

func contentOf(p Piece) content {
	return content{string(p.Key()), string(p.Value()), string(p.Access()), p.Kind(), p.Expiry(), p.Slot(), p.Edited()}
}

// With -race, the runtime also checks that every pointer stays within its allocation.
func TestEveryLayoutKeepsItsContent(t *testing.T) {
	want := map[Piece]content{}
	derive := func(p Piece, c content) {
		for _, c.slot = range []uint64{0, 1, longStamp - 2, longStamp - 1, longStamp, math.MaxUint64, 7} {
			p = p.Stamp(c.slot)
			want[p] = c
			other := c
			other.slot, other.expiry = 0, math.MaxInt64-c.expiry
			want[p.WithExpiry(other.expiry)] = other
		}
		for _, more := range []string{"", "a", strings.Repeat("b", minGrowing), "c"} {
			p = p.Append([]byte(more))
			c.value, c.slot, c.edited = c.value+more, 0, true
			want[p] = c
		}
	}
	for _, k := range []int{0, 1, 4, boxed - 1, boxed, boxed + 1} {
		for kind, n := range []int{0, 1, 16, minGrowing - 1, minGrowing, maxValue - 1, maxValue, maxValue + 1} {
			for _, expiry := range []int64{0, math.MaxInt64} {
				c := content{key: strings.Repeat("k", k), value: strings.Repeat("v", n), access: "time", kind: uint8(kind * maxKind / 7), expiry: expiry, edited: n == 1}
				key := []byte(c.key)
				p := New(c.kind, key, n, expiry)
				clear(key)
				copy(p.Value(), c.value)
				if copy(p.Access(), c.access); c.edited {
					p.MarkEdited()
				}
				derive(p, c)
			}
		}
	}
	runtime.GC()
	for p, c := range want {
		require.Equal(t, c, contentOf(p))
		require.Nil(t, p.Tree())
		require.Equal(t, len(c.key)+len(c.value), cap(p.Key())+cap(p.Value()), "append must not reach other bytes")
	}
}

func TestLargeValuesAreShared(t *testing.T) {
	p := New(1, nil, maxValue+1, 0).Stamp(1)
	require.Same(t, &p.Value()[0], &p.WithExpiry(5).Stamp(2).Value()[0])
	tree := new(seq.Seq)
	require.Same(t, tree, NewTree(1, nil, tree, 0).WithExpiry(5).Stamp(math.MaxUint64).Tree())
}

func TestZeroPieceIsEmpty(t *testing.T) {
	var p Piece
	for _, field := range []any{p.Key(), p.Value(), p.Tree(), p.Kind(), p.Expiry(), p.Slot(), p.Edited()} {
		require.Zero(t, field)
	}
}

func TestMisusePanics(t *testing.T) {
	require.Panics(t, func() { New(maxKind+1, nil, 0, 0) })
	require.Panics(t, func() { New(1, nil, -1, 0) })
	require.Panics(t, New(1, nil, 0, 0).Stamp(0).MarkEdited)
}

func TestOrder(t *testing.T) {
	long := bytes.Repeat([]byte("a"), boxed+1)
	keys := [][]byte{nil, {0}, long[:1], long[:boxed-1], long[:boxed], long, {0xff}}
	var probe Probe
	for i, a := range keys {
		for j, b := range keys {
			require.Equal(t, i < j, Less(probe.At(a), New(1, b, 1, 1)))
			require.Equal(t, i < j, Less(New(1, a, 0, 0), At(b)))
		}
	}
}

func TestSmallPieceIsOneAllocation(t *testing.T) {
	var p Piece
	probe, key := new(Probe), make([]byte, 16)
	require.Equal(t, 1, int(testing.AllocsPerRun(100, func() { p = New(1, probe.At(key).Key(), 100, 0).Stamp(9) })))
	require.Equal(t, 128, p.word().valueEnd())
}
