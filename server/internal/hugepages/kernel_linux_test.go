package hugepages

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAnonymousWritableMemoryCounts(t *testing.T) {
	require.Equal(t, []mapping{{0x2400000, 0x2800000}, {0x40000000, 0x44000000}}, anonymous(`00400000-012c5000 r-xp 00000000 fe:00 1049    /usr/bin/diskvd
0228d000-02400000 rw-p 01e8d000 fe:00 1049    /usr/bin/diskvd
02400000-02800000 rw-p 00000000 00:00 0
40000000-44000000 rw-p 00000000 00:00 0       [anon: Go: heap]
44000000-48000000 ---p 00000000 00:00 0       [anon: Go: heap reservation]
50000000-54000000 rw-s 00000000 00:01 7       /dev/zero (deleted)
`))
}
