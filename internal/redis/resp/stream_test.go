package resp

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConverterEqualsConversionOfWholeReply(t *testing.T) {
	// A bar marks each place where a part may end.
	for _, reply := range []string{
		"_\r\n", "*0\r\n", "%0\r\n", "*-1\r\n", "-ERR no\r\n", "$4\r\n|a\n|*1|\r\n",
		"*2\r\n|*2\r\n|$1\r\na\r\n|,1.5\r\n|*2\r\n|$0\r\n\r\n|_\r\n",
		"*3\r\n|_\r\n|#t\r\n|_\r\n",
		"%2\r\n|$1\r\n|k|\r\n|*1\r\n|~2\r\n|:1\r\n|_\r\n|+l\r\n|%1\r\n|=5\r\ntxt:a\r\n|_\r\n",
	} {
		for shape := range LastNullArray << 1 {
			whole := []byte(strings.ReplaceAll(reply, "|", ""))
			reshaped, _ := Reshape(nil, whole, shape)
			for _, parts := range [][]string{{string(whole)}, strings.Split(reply, "|")} {
				var got []byte
				c, ok := Converter{Shape: shape}, false
				for _, part := range parts {
					got, ok = c.Append(got, []byte(part))
					require.True(t, ok)
				}
				require.Equal(t, string(AppendRESP2(nil, reshaped)), string(got), "%q in shape %d", parts, shape)
			}
		}
	}
}

func TestConverterReportsHalfALine(t *testing.T) {
	_, ok := new(Converter).Append(nil, []byte("*2\r\n:1"))
	require.False(t, ok)
}

func TestConverterGivesEachCommandOfATransactionItsShape(t *testing.T) {
	c := Converter{Inner: []Shape{FlatPairs, NullArrays, 0, NestedPairs, FlatPairs}}
	got, ok := c.Append(nil, []byte("*5\r\n*1\r\n*2\r\n+a\r\n:1\r\n_\r\n_\r\n%1\r\n+k\r\n*0\r\n*1\r\n+b\r\n"))
	require.True(t, ok)
	require.Equal(t, "*5\r\n*2\r\n+a\r\n:1\r\n*-1\r\n$-1\r\n*1\r\n*2\r\n+k\r\n*0\r\n*1\r\n+b\r\n", string(got))
}
