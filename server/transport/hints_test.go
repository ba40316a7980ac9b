package transport

import (
	"bytes"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/tests/support/bubble"
)

// Another program computed the golden bytes.
var goldenAddresses = "70000000 01 07 01 00 5b1dcdd0 00000000000000000000ffff0a000007 00000000000000000000000000000000" +
	" fd000000000000000000000000000001 " + strings.Repeat("00", 4*16)

func TestAddressesOnTheWire(t *testing.T) {
	read := func(frames []byte) (got addressTable, _ error) {
		in := newPayloads(bytes.NewReader(appendFrame(frames, kindBulk, true, nil)), 10, func() {})
		in.learned = func(table addressTable) { got = table }
		_, err := in.next()
		return got, err
	}
	table := addressTable{0: netip.MustParseAddr("10.0.0.7"), 2: netip.MustParseAddr("fd00::1")}
	require.Equal(t, golden.Hex(goldenAddresses), table.frame())
	got, err := read(golden.Hex(goldenAddresses))
	require.NoError(t, err)
	require.Equal(t, table, got)

	_, err = read(appendFrame(nil, kindAddresses, true, make([]byte, 16)))
	require.ErrorIs(t, err, errProtocol)
	_, err = read(appendFrame(nil, kindAddresses, false, make([]byte, addressTableSize)))
	require.ErrorIs(t, err, errProtocol)
	damaged := table.frame()
	damaged[frameHeadSize]++
	_, err = read(damaged)
	require.ErrorIs(t, err, errChecksum)
}

// Release 0.4 closes a connection with a frame that it does not know.
func TestOnlyVersion2GetsAddresses(t *testing.T) {
	for version, want := range map[uint8]kind{1: kindKeepalive, 2: kindAddresses} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, 2)
			listener := w.stranger(1)
			w.boot(0, inDNS)
			conn, err := listener.Accept()
			require.NoError(t, err)
			defer conn.Close()
			_, err = conn.Read(make([]byte, 1))
			require.NoError(t, err)
			require.True(t, w.secret.Verify(conn, w.peers[1]))
			hello, _, err := ReadHello(conn)
			require.NoError(t, err)
			require.EqualValues(t, 2, hello.Version)
			r := raw{conn, t}
			r.send(encodeReply(helloReply{Accepted: true, Version: version}))
			head, _ := r.frame()
			require.Equal(t, want, head.kind)
		})
	}
}
