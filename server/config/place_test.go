package config

import (
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server/transport"
)

func tcp(address string) net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)) }

func TestCheckReachable(t *testing.T) {
	for _, tt := range []struct{ listen, advertise, member, want string }{
		{"192.0.2.2:7379", "", "192.0.2.1:7379", ""},
		{":7379", "b:7379", "192.0.2.1:7379", ""},
		{"192.0.2.2:7379", "", "0.0.0.0:7379", ""}, // the founder adopts an address later
		{":7380", "", "192.0.2.1:7379", "with --advertise 192.0.2.2:7380"},
		{"[::]:7379", "", "192.0.2.1:7379", "no address that other members can dial"},
		{"192.0.2.2:0", "", "192.0.2.1:7379", "give a fixed port"},
		{"127.0.0.1:7379", "", "192.0.2.1:7379", "such as --listen 192.0.2.2:7379"},
		{":7379", "localhost:7379", "192.0.2.1:7379", "only reachable from this machine"},
		{"unix:/s", "", "192.0.2.1:7379", "only reachable from this machine"},
		{"192.0.2.2:7379", "", "127.0.0.1:7379", "diskvctl member move 1 ADDRESS"},
	} {
		o := Options{Listen: tt.listen, Advertise: tt.advertise}
		err := o.CheckReachable([]string{"", tt.member}, tcp("192.0.2.2:50000"), tcp("192.0.2.1:7379"))
		if tt.want == "" {
			require.NoError(t, err, tt)
		} else {
			require.ErrorContains(t, err, tt.want, tt)
		}
	}
	o := Options{Listen: "127.0.0.1:7380"}
	require.NoError(t, o.CheckReachable([]string{"127.0.0.1:7379"}, tcp("127.0.0.1:50000"), tcp("127.0.0.1:7379")))
}

func TestAddressFor(t *testing.T) {
	for _, tt := range []struct{ own, reached, newcomer, want string }{
		{"a:7379", "192.0.2.1:7379", "b:7379", "a:7379"},
		{":7379", "192.0.2.1:7379", "b:7379", "192.0.2.1:7379"},
		{"127.0.0.1:0", "127.0.0.1:4711", "127.0.0.1:7380", "127.0.0.1:4711"},
		{"0.0.0.0:7379", "127.0.0.1:7379", "b:7379", ""},
	} {
		got, err := AddressFor(tt.own, tcp(tt.reached), tt.newcomer)
		require.Equal(t, tt.want, got)
		require.Equal(t, tt.want == "", err != nil, err)
	}
}

func TestOnlyPeersThatWereEditedForAMoveAreDialled(t *testing.T) {
	known := []string{"a:1", "", "", "d:1", "e:1"}
	for want, o := range map[string]Options{
		"y:1": {Listen: "x:1", Peers: []string{"x:1", "y:1", "z:1"}},
		"":    {Listen: "a:1", Peers: []string{"a:1", "b:1", "c:1"}}, // those of the founders
	} {
		o.Resume(0, 3, known)
		o.Resume(0, 3, known)
		require.Equal(t, want, o.Detour("d:1"))
		require.Equal(t, known, o.Peers)
	}
}

func TestAnEmptyNodeWithASecretAwaitsInit(t *testing.T) {
	for _, secret := range []transport.Secret{"", "0123456789abcdef"} {
		o := Options{Dir: "d", Listen: "a:1", Group: 1, ClusterSecret: secret}
		require.NoError(t, o.Complete())
		require.Equal(t, secret != "", o.AwaitsInit())
		require.Equal(t, secret != "", o.Joinable())
	}
}

// The flag could stay in the unit file of a node that grows to other machines.
func TestBootstrapOfAJoinableNodeIsForOneMachine(t *testing.T) {
	o := Options{Dir: "d", Listen: "a:1", Group: 1, Bootstrap: true}
	require.NoError(t, o.Validate())
	o.ClusterSecret = "0123456789abcdef"
	require.ErrorContains(t, o.Validate(), "run diskvctl init")
	o.Listen = "127.0.0.1:1"
	require.NoError(t, o.Validate())
}

// A secret of its own would keep out the members that can tell it the addresses again.
func TestMemberWithoutAddressesMakesNoSecret(t *testing.T) {
	o := Options{Dir: "d", Listen: "d:1", Group: 1}
	o.Resume(3, 3, nil)
	o.Resume(3, 3, o.Peers)
	require.NoError(t, o.Complete())
	require.Empty(t, o.ClusterSecret)
}
