package resp

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func readParts(r *ReplyReader, size int) (parts []string, err error) {
	for p := r.Parts(); !p.Done() && err == nil; {
		var part []byte
		part, err = p.Append(nil, size)
		parts = append(parts, string(part))
	}
	return parts, err
}

func TestReplyPartsEndWithTheReply(t *testing.T) {
	long := strings.Repeat("x", 20_000)
	r := NewReplyReader(strings.NewReader(KeepAlive+"%1\r\n$20000\r\n"+long+"\r\n*3\r\n$-1\r\n*-1\r\n=5\r\ntxt:a\r\n+next\r\n"), ReplyOptions{MaxElems: 1})
	parts, err := readParts(r, 1)
	require.NoError(t, err)
	require.Equal(t, []string{"", "%1\r\n", "$20000\r\n", long[:16<<10], long[16<<10:] + "\r\n", "*3\r\n", "$-1\r\n", "*-1\r\n", "=5\r\ntxt:a\r\n"}, parts)
	next, err := r.ReadReply()
	require.NoError(t, err)
	require.Equal(t, "next", string(next.Str))

	for _, bad := range []string{"*2\r\n:1\r\n", "$5\r\nab", ">1\r\n+a\r\n", "*x\r\n", "$-2\r\n", "%9223372036854775807\r\n", "|1\r\n"} {
		_, err = readParts(NewReplyReader(strings.NewReader(bad), ReplyOptions{}), 100)
		require.Error(t, err, bad)
	}
}

// The parts of a reply convert like the whole of it.
func FuzzReplyParts(f *testing.F) {
	f.Add([]byte("%1\r\n$1\r\nk\r\n*2\r\n,1.5\r\n_\r\n"), uint8(1), uint8(0))
	f.Add([]byte("*1\r\n*2\r\n=5\r\ntxt:a\r\n#t\r\n"), uint8(9), uint8(FlatPairs))
	f.Fuzz(func(t *testing.T, in []byte, size, shape uint8) {
		parts, err := readParts(NewReplyReader(bytes.NewReader(in), ReplyOptions{}), int(size)+1)
		if err != nil {
			return
		}
		var got []byte
		plain, shaped := Converter{}, Converter{Shape: Shape(shape), Inner: make([]Shape, shape>>6)}
		for _, part := range parts {
			got, _ = plain.Append(got, []byte(part))
			shaped.Append(nil, []byte(part)) // must not panic
		}
		whole := []byte(strings.Join(parts, ""))
		if _, err := NewReplyReader(bytes.NewReader(whole), ReplyOptions{}).ReadReply(); err == nil {
			require.Equal(t, string(AppendRESP2(nil, whole)), string(got))
		}
	})
}
