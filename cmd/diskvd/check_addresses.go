package main

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"

	"diskv/internal/sys/conf"
	"diskv/internal/sys/host"
	"diskv/server"
)

// endpoint is a TCP address on which a start would listen.
type endpoint struct {
	netip.AddrPort
	given        string
	optional     bool
	bothFamilies bool // a wildcard covers IPv4 and IPv6
}

// checkAddresses returns an error for addresses that exclude each other. One that this machine lacks, or that is taken, gets
// only a note, because the check may run on another machine than the start, or beside the running member.
func (o *serveOptions) checkAddresses(opts *server.Options) error {
	var problems conf.Problems
	all := endpointsOf(opts)
	for i, e := range all {
		for _, earlier := range all[:i] {
			if e.covers(earlier) || earlier.covers(e) {
				problems.Add(fmt.Errorf("the addresses %s and %s overlap: leave one out, or give it another port", earlier.given, e.given))
			}
		}
		switch err := host.TryAddress(e.AddrPort); {
		case (errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)) && !e.optional:
			o.warnings.add(fmt.Sprintf("this machine lacks the address %s, so a start here could not listen on %s", e.Addr(), e.given))
		case errors.Is(err, syscall.EADDRINUSE):
			o.warnings.add("a process listens on " + e.given + ", and must stop before a start here")
		}
	}
	return problems.Err()
}

func (e endpoint) covers(other endpoint) bool {
	sameFamily := e.bothFamilies || e.Addr().Is4() == other.Addr().Is4()
	return e.Port() != 0 && e.Port() == other.Port() && (e.Addr() == other.Addr() || e.Addr().IsUnspecified() && sameFamily)
}

// endpointsOf leaves out unix sockets, and the names that would need a lookup.
func endpointsOf(opts *server.Options) (all []endpoint) {
	add := func(e endpoint) {
		numeric := e.given
		if name, port, _ := strings.Cut(e.given, ":"); name == "localhost" {
			numeric = "127.0.0.1:" + port
		} else if name == "" {
			numeric = "0.0.0.0:" + port
		}
		var err error
		e.AddrPort, err = netip.ParseAddrPort(numeric)
		if err == nil {
			all = append(all, e)
		}
	}
	listen := opts.Listen
	for _, s := range opts.Sockets {
		add(endpoint{given: s.Address, optional: s.Optional && s.Address != opts.Listen})
		if s.Address == opts.Listen {
			listen = ""
		}
	}
	for _, address := range []string{listen, opts.SentinelListen, opts.HTTP} {
		add(endpoint{given: address, bothFamilies: true})
	}
	return all
}
