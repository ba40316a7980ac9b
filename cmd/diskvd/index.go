package main

import (
	"fmt"
	"net"
	"slices"

	"diskv/server"
	"diskv/server/transport"
)

// findIndex finds the member's index in --peers, or reports a contradiction. given
// tells whether --index is set.
func findIndex(o *server.Options, given bool) error {
	if len(o.Peers) < 2 || given && (o.Index < 0 || o.Index >= len(o.Peers)) {
		return nil // Validate checks the rest
	}
	flag, address := "--listen", o.Listen
	if o.Advertise != "" {
		flag, address = "--advertise", o.Advertise
	}
	at := slices.Index(o.Peers, address)
	switch {
	case !given && at < 0:
		return fmt.Errorf("--index is required: %s %s is not in --peers", flag, address)
	case !given:
		o.Index = at
	case at >= 0 && at != o.Index:
		return fmt.Errorf("--index %d: %s %s is member %d in --peers", o.Index, flag, address, at)
	case at < 0 && o.Advertise != "":
		return fmt.Errorf("--advertise %s: member %d is %s in --peers", address, o.Index, o.Peers[o.Index])
	case at < 0 && !reaches(o.Peers[o.Index], o.Listen):
		return fmt.Errorf("--listen %s: member %d is %s in --peers; if that address leads to this member, add --advertise %s",
			address, o.Index, o.Peers[o.Index], o.Peers[o.Index])
	}
	return nil
}

// reaches reports whether an address in --peers may lead to --listen. The ports
// must be equal. The hosts must be equal too, unless one is a name or --listen
// covers every interface.
func reaches(peer, listen string) bool {
	peerNetwork, peerAt, peerErr := transport.ParseAddress(peer)
	network, at, err := transport.ParseAddress(listen)
	if err != nil || peerErr != nil {
		return true // Validate reports the error
	}
	if network == "unix" || peerNetwork == "unix" {
		return false
	}
	peerHost, peerPort, _ := net.SplitHostPort(peerAt)
	host, port, _ := net.SplitHostPort(at)
	peerIP, ip := net.ParseIP(peerHost), net.ParseIP(host)
	return peerPort == port && (peerIP == nil || ip == nil || ip.IsUnspecified() || ip.Equal(peerIP))
}
