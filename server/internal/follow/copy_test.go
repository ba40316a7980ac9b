package follow

import (
	"bufio"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestMarkEndsTheFileWhereverReadsEnd(t *testing.T) {
	mark := strings.Repeat("0123456789", 4)
	for length := range 150 {
		content := strings.Repeat(mark[:39], 4)[:length] + "!"
		for _, reads := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader, iotest.DataErrReader} {
			in := bufio.NewReaderSize(reads(strings.NewReader(content+mark+"stream")), 64)
			file, err := io.ReadAll(&markedFile{in: in, mark: []byte(mark)})
			require.NoError(t, err)
			require.Equal(t, content, string(file))
			rest, err := io.ReadAll(in)
			require.NoError(t, err)
			require.Equal(t, "stream", string(rest))
		}
	}
}
