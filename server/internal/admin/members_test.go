package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
)

func TestAddressesOfMembers(t *testing.T) {
	for address, want := range map[string]string{
		"db-4.example:7379": "", "10.0.0.4:7379": "", "[fd00::4]:7379": "", "unix:/run/diskv": "",
		"0.0.0.0:7379": "names no single machine", "[::]:7379": "names no single machine", "224.0.0.1:7379": "names no single machine",
		"user@db:7379": "without a scheme or a login", "a,b:1": "contains the character", "db": "neither host:port",
	} {
		if err := checkAddress(address); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}

func TestLoopbackAddressesDoNotMixWithOthers(t *testing.T) {
	check := func(member, address string, kind replica.ChangeKind) error {
		m := &paxos.Membership{Voters: paxos.FirstMembers(1)}
		m.Places[0].Address = member
		return checkReach(m, replica.MemberChange{Kind: kind, Address: address})
	}
	require.ErrorContains(t, check("127.0.0.1:1", "10.0.0.4:1", replica.AddMember), "diskvctl member move 0")
	require.ErrorContains(t, check("10.0.0.4:1", "localhost:1", replica.AddMember), "is a loopback address")
	require.NoError(t, check("127.0.0.1:1", "10.0.0.4:1", replica.MoveMember))
	require.NoError(t, check("127.0.0.1:1", "[::1]:1", replica.AddMember))
	require.NoError(t, check("127.0.0.1:1", "db:1", replica.AddMember))
}

func FuzzParseOrder(f *testing.F) {
	for _, line := range []string{"list", "add a:1", "join a:1 replace 2", "drain 1 yes", "leader from 0", "priority 1 255", "move 1 a:1"} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		if o, err := parseOrder(arguments(strings.Split(line, " ")...)); err == nil {
			require.Less(t, int(o.ID), paxos.MaxReplicas)
			require.True(t, o.Address == "" || checkAddress(o.Address) == nil)
		}
	})
}
