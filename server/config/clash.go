package config

import (
	"cmp"
	"net"
	"net/netip"
	"strings"
)

// clash reports whether one process cannot listen at both of two TCP addresses. It asks no DNS server, so it
// misses the clash of a host's name with its address.
func clash(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB || portA == "0" {
		return false
	}
	hostA, hostB = boundHost(hostA), boundHost(hostB)
	return hostA == hostB || covers(hostA, hostB) || covers(hostB, hostA)
}

const anyIPv4 = "0.0.0.0"

// boundHost returns the host that a listener binds. Go takes the IPv4 address of localhost.
func boundHost(host string) string {
	if strings.EqualFold(host, "localhost") {
		return "127.0.0.1"
	}
	return cmp.Or(host, anyIPv4)
}

func covers(wildcard, host string) bool {
	ip, err := netip.ParseAddr(host)
	return wildcard == anyIPv4 && err == nil && ip.Is4()
}
