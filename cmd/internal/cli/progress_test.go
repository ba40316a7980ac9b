package cli

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/bytesize"
)

func TestProgressBar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		b := &bar{out: &out, amount: bytesize.Format, width: 10, begun: time.Now()}
		b.draw(1, 2)
		b.remove()
		require.Empty(t, out.String(), "nothing within the first second")
		b.begun = b.begun.Add(-2 * progressAfter)
		b.draw(1<<20, 4<<20)
		b.draw(2<<20, 4<<20)
		b.draw(0, 0)
		b.remove()
		require.Equal(t, "\r[##........]  25% of 4.0 MiB\r\x1b[K", out.String(), "not more often than can be seen")
		out.Reset()
		b = &bar{out: &out, verb: "read", amount: bytesize.Format, begun: time.Now().Add(-progressLineEvery)}
		b.line(1, 4)
		b.line(2, 4)
		require.Equal(t, "read 25% of 4 B\n", out.String(), "plain lines without a terminal")
		out.Reset()
		b.drawn = time.Time{}
		b.line(3, -1)
		require.Equal(t, "read 3 B\n", out.String(), "a pipe has no size")
	})
}
