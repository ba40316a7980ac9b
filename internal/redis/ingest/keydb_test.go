package ingest

import (
	"bufio"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExpiriesOfKeyDB(t *testing.T) {
	const file = "REDIS0004\xfc\x05\x00\x00\x00\x00\x00\x00\x00\xfa\x0bmvcc-tstamp\x017\x00\x01a\x011" +
		"\xfa\x13keydb-subexpire-key\x01m\x00\x01b\x012\xff"
	var got transcript
	require.NoError(t, Read(bufio.NewReader(strings.NewReader(file)), Options{}, &got))
	require.Equal(t, transcript{
		"mvcc-tstamp=7", "0 SET a 1 PXAT 5",
		`key "a" in database 0: its member "m" does not expire any more, because diskv lacks EXPIREMEMBER of KeyDB (false)`,
		"keydb-subexpire-key=m", "0 MSET b 2",
	}, got)
}
