package resp

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// remainderAfter returns that of a reader which has got the beginning of a command.
func remainderAfter(beginning []byte) (Remainder, bool) {
	r := NewCommandReader(nil, Options{Buffer: firstBuffer})
	for src := bytes.NewReader(beginning); !r.Ready() && src.Len() > 0; {
		_ = r.Fill(src)
	}
	if r.Ready() {
		return Remainder{}, false
	}
	return r.Remainder()
}

func TestARemainderEndsWithItsCommand(t *testing.T) {
	command := AppendCommand(nil, Words("MSET a "+strings.Repeat("x", 600)+" b \r\n*1 c "+strings.Repeat("y", 300))...)
	for cut := bytes.IndexByte(command, '\n') + 1; cut < len(command); cut++ {
		rest, known := remainderAfter(command[:cut])
		require.True(t, known, cut)
		last := len(command) - 1
		require.False(t, rest.Take(command[cut:last]), cut)
		require.True(t, rest.Take([]byte("\n*2\r\n")), cut)
	}
}

func TestAnInlineCommandHasNoRemainder(t *testing.T) {
	_, known := remainderAfter([]byte("SET k v"))
	require.False(t, known)
}

func FuzzRemainder(f *testing.F) {
	f.Add([]byte("*2\r\n$3\r\nGE"), []byte("T\r\n$1\r\nk\r\n"))
	f.Fuzz(func(t *testing.T, beginning, further []byte) {
		rest, known := remainderAfter(beginning)
		if !known || !rest.Take(further) {
			return
		}
		r := NewCommandReader(bytes.NewReader(append(beginning, further...)), Options{})
		_, err := r.ReadCommand()
		if err != nil {
			require.NotContains(t, err.Error(), "EOF", "the reader would wait for more")
		}
	})
}
