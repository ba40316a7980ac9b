package client_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
)

func TestRedirectsNameIPv6HostsWithOrWithoutBrackets(t *testing.T) {
	for named, want := range map[string]string{
		"::1:7379": "[::1]:7379", "[::1]:7379": "[::1]:7379", "fe80::1%eth0:7379": "[fe80::1%eth0]:7379",
		"10.0.0.1:7379": "10.0.0.1:7379", "db:7379": "db:7379", "unix:/run/a:1": "unix:/run/a:1",
		"::1": "", "a:b:7379": "", "::1:0": "",
	} {
		addr, ok := client.ParseMoved("MOVED 1 " + named)
		require.Equal(t, want, addr, named)
		require.Equal(t, want != "", ok, named)
	}
}
