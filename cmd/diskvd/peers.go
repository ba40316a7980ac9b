package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/server/transport"
)

// A slip in --peers can turn each member into a store of its own. A new directory is therefore
// refused. A directory in use starts as it did under release 0.1, with a warning.

// readMembers completes the addresses of the members and this member's index. indexed tells
// whether --index is set.
func (o *serveOptions) readMembers(out *server.Options, indexed bool) error {
	id, used := identityOf(out.Dir)
	var peersSlip, mastersSlip error
	out.Peers, peersSlip = joinLists("--peers", o.peers, id.Size != 1)
	out.Shardmasters, mastersSlip = joinLists("--shardmasters", o.shardmasters, true)
	for _, slip := range []error{peersSlip, mastersSlip, checkAlone(out, indexed)} {
		switch {
		case slip == nil:
		case !used:
			return slip
		default:
			o.warnings.add(fmt.Sprintf("%s is in use, so it starts as before, but %v", out.Dir, slip))
		}
	}
	if out.AwaitPlace && id.Cluster != 0 && id.Size < len(out.Peers) && slices.Contains(out.Peers[:id.Size], cmp.Or(out.Advertise, out.Listen)) {
		out.Peers = out.Peers[:id.Size] // the group has grown while this founder was away
	}
	return findIndex(out, indexed)
}

// joinLists reads the occurrences of a flag. If join is set and each one has one address, they
// form a list. Otherwise the last one counts, and different ones are a slip.
func joinLists(flag string, given []string, join bool) (list []string, slip error) {
	switch {
	case len(given) == 0:
		return nil, nil
	case len(slices.Compact(slices.Clone(given))) == 1:
	case join && !slices.ContainsFunc(given, func(s string) bool { return len(cli.List(s)) != 1 }):
		return given, nil
	default:
		slip = fmt.Errorf("%s is given %d times: give it once, with commas between all addresses", flag, len(given))
	}
	return cli.List(given[len(given)-1]), slip
}

// checkAlone returns an error if the flags describe a single node, but suggest a larger group.
func checkAlone(o *server.Options, indexed bool) error {
	switch {
	case len(o.Peers) == 0 && indexed:
		return fmt.Errorf("--index %d requires --peers; omit both for a single node", o.Index)
	case len(o.Peers) != 1 || o.Peers[0] == o.Advertise || o.Advertise == "" && leadsHere(o.Peers[0], o.Listen):
		return nil
	}
	return errors.New("--peers names only " + o.Peers[0] + ", which is not this member, so this would be a separate store: " +
		"list all members, or for a single node give that address as --advertise")
}

// leadsHere reports whether an address belongs to the socket of --listen. Equal ports are not
// enough, because members on different machines commonly listen on the same one.
func leadsHere(peer, listen string) bool {
	if _, _, err := transport.ParseAddress(peer); err != nil || peer == listen {
		return true // Validate reports the error
	}
	peerHost, peerPort, _ := net.SplitHostPort(peer)
	host, port, _ := net.SplitHostPort(listen)
	if strings.HasPrefix(peer, "unix:") || peerPort != port {
		return false
	}
	own := resolve(host)
	everywhere := host == "" || slices.ContainsFunc(own, net.IP.IsUnspecified)
	if everywhere {
		interfaces, _ := net.InterfaceAddrs() // without them, the error asks for --advertise
		for _, a := range interfaces {
			if network, ok := a.(*net.IPNet); ok {
				own = append(own, network.IP)
			}
		}
	}
	return slices.ContainsFunc(resolve(peerHost), func(ip net.IP) bool {
		return everywhere && ip.IsLoopback() || slices.ContainsFunc(own, ip.Equal)
	})
}

// resolve returns the addresses of a host, or none after an error.
func resolve(host string) []net.IP {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	found, _ := sockets.LookupIPAddr(ctx, host)
	var ips []net.IP
	for _, address := range found {
		ips = append(ips, address.IP)
	}
	return ips
}
