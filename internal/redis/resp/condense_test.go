package resp

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCondensedRepliesWholeAndInParts(t *testing.T) {
	frames := strings.NewReplacer(" ", "\r\n").Replace
	for _, c := range []struct {
		shape    Shape
		in, want string
	}{
		{Unwrapped, "*1 *2 :1 _ ", "*2 :1 $-1 "},
		{Unwrapped, "*1 _ ", "$-1 "},
		{ValuesOnly, "%2 +a :1 +b _ ", "*2 :1 $-1 "},
		{NumbersAsText, "*3 _ :4 ,7.0 ", "$12 [null,4,7.0] "},
		{NumbersAsText, "*0 ", "$2 [] "},
		{LastNumberAsText, "*3 :1 ,2.5 _ ", "$3 2.5 "},
		{LastNumberAsText, "-ERR ", "-ERR "},
	} {
		out, rest := Reshape(nil, []byte(frames(c.in+":9 ")), c.shape)
		require.Equal(t, frames(c.want), string(AppendRESP2(nil, out)))
		require.Equal(t, ":9\r\n", string(rest))

		converter := Converter{Inner: []Shape{c.shape, c.shape, 0}}
		out = nil
		for frame := range strings.Lines(frames("*3 " + c.in + c.in + "*1 _ ")) {
			var ok bool
			out, ok = converter.Append(out, []byte(frame))
			require.True(t, ok)
		}
		require.Equal(t, frames("*3 "+c.want+c.want+"*1 $-1 "), string(out))
	}
}
