package resp

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRepliesOfSearchWholeAndInParts(t *testing.T) {
	frames := strings.NewReplacer(" ", "\r\n").Replace
	const head = "%5 +attributes *0 +warning *0 +total_results :7 +format +STRING +results "
	const row = "%4 +id $1 k +sortkey _ +extra_attributes %1 $1 f *1 +values +values *0 "
	for _, c := range []struct {
		shape    Shape
		in, want string
	}{
		{Results, head + "*0 ", "*1 :7 "},
		{Results, head + "*2 " + row + row, "*7 :7 " + strings.Repeat("$1 k $-1 *2 $1 f *1 +values ", 2)},
		{Results, "*2 " + head + "*0 :0 ", "*2 *1 :7 :0 "},
		{Results, "*2 " + head + "*1 " + row + ":0 ", "*2 *4 :7 $1 k $-1 *2 $1 f *1 +values :0 "},
		{Results, "-ERR ", "-ERR "},
		{InlineFlags, "%2 +a *2 %2 +flags *2 +X +Y +t $1 v %2 +flags *0 +t :1 +b %0 ", "*4 +a *2 *4 +t $1 v +X +Y *2 +t :1 +b *0 "},
		{InlineFlags, "-ERR ", "-ERR "},
	} {
		out, rest := Reshape(nil, []byte(frames(c.in+":9 ")), c.shape)
		require.Equal(t, frames(c.want), string(AppendRESP2(nil, out)))
		require.Equal(t, ":9\r\n", string(rest))

		converter := Converter{Inner: []Shape{c.shape, c.shape, 0}}
		out = nil
		for frame := range strings.Lines(frames("*3 " + c.in + c.in + "_ ")) {
			var ok bool
			out, ok = converter.Append(out, []byte(frame))
			require.True(t, ok)
		}
		require.Equal(t, frames("*3 "+c.want+c.want+"$-1 "), string(out))
	}
}
