package resp

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReshape(t *testing.T) {
	lines := func(s string) string { return strings.ReplaceAll(s+" ", " ", "\r\n") }
	for _, c := range []struct {
		shape    Shape
		in, want string
	}{
		{FlatPairs, "*2 *2 $1 a ,1 *2 $1 b ,2", "*4 $1 a ,1 $1 b ,2"},
		{FlatPairs, "*2 $1 a ,1", "*2 $1 a ,1"},
		{FlatPairs, "*0", "*0"},
		{NestedPairs | NullArrays, "%1 $1 _ *1 _", "*1 *2 $1 _ *1 *-1"},
		{LastNullArray, "*3 :900 _ _", "*3 :900 _ *-1"},
		{NullArrays, "-ERR", "-ERR"},
	} {
		got, rest := Reshape(nil, []byte(lines(c.in+" *0")), c.shape)
		require.Equal(t, lines(c.want), string(got))
		require.Equal(t, lines("*0"), string(rest))
	}
}

func FuzzReshape(f *testing.F) {
	f.Add([]byte("*1\r\n*2\r\n$1\r\na\r\n_\r\n"), uint8(5))
	f.Fuzz(func(t *testing.T, b []byte, shape uint8) {
		Reshape(nil, b, Shape(shape))
		first, rest := Reshape(nil, b, 0)
		require.Equal(t, string(b), string(first)+string(rest))
	})
}
