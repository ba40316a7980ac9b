package inspect

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/origin"
	"diskv/kv"
)

func TestAWholeShowsTheCommandOfItsPieces(t *testing.T) {
	set := (&kv.Command{Args: [][]byte{[]byte("SET"), []byte("k"), []byte("value")}}).Append(nil)
	d := describer{show: -1}
	describe := func(kind origin.Kind, number uint64, seen int, body []byte) string {
		c := d.command(origin.Head{Kind: kind, Origin: 7, Number: number, Seen: uint64(seen)}.Append(nil, body))
		return fmt.Sprintf("%s %v %s %q", c.Name, c.Args, c.Origin[16:], c.keys)
	}
	ending := origin.Ending{Upload: 2}.Append(nil)
	require.Equal(t, "ORIGIN [upload 31-bytes]  upload 2 []", describe(origin.Upload, 2, len(set), nil))
	require.Equal(t, "ORIGIN [piece at 0 20-bytes]  upload 2 []", describe(origin.Piece, 2, 0, set[:20]))
	require.Equal(t, "ORIGIN [whole of upload 2]  #5 []", describe(origin.Whole, 5, 0, ending))
	describe(origin.Piece, 2, 0, set[:20]) // a second leader has proposed it again
	describe(origin.Piece, 2, 20, set[20:])
	require.Equal(t, `SET [k value]  #5 ["k"]`, describe(origin.Whole, 5, 0, ending))
}

func TestBookkeepingIsExplainedInWords(t *testing.T) {
	d := describer{show: -1}
	c := d.command(origin.Head{Kind: origin.Register, Origin: 7, Number: 2}.Append(nil, nil))
	require.Equal(t, "(internal: member 2 begins to send commands)", c.line(&palette{}))
	require.Equal(t, "ORIGIN [register]", fmt.Sprint(c.Name, " ", c.Args), "JSON keeps its names")
	c = d.command(origin.Head{Kind: origin.Upload, Origin: 7, Number: 2, Seen: 31}.Append(nil, nil))
	require.Equal(t, "(internal: a large command in pieces: upload 31-bytes)", c.line(&palette{}))
}
