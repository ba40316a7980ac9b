package config

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"diskv/paxos"
	"diskv/server/transport"
)

// checkBootstrap refuses --bootstrap for a group that is on several machines, or can grow to them. There
// the flag could stay in a unit file, and begin a new group when the disks are not mounted.
func (o *Options) checkBootstrap() error {
	if o.Bootstrap && o.AwaitInit {
		return errors.New("--bootstrap forms the group, and --await-init leaves that to diskvctl init: give only one of them")
	}
	staysHere := !o.sharesSecret() || local(o.Listen)
	if !o.Bootstrap || o.Resumed() || o.Single() && o.Service == paxos.ServicePlain && staysHere {
		return nil
	}
	for _, p := range o.Peers {
		if !local(p) {
			return fmt.Errorf("--bootstrap is for groups on one machine, and %s may be another one: start the members without it, then run diskvctl init ADDRESS once", p)
		}
	}
	return nil
}

// local reports whether an address of --peers always belongs to this machine.
func local(address string) bool {
	network, at, err := transport.ParseAddress(address)
	if err != nil || network == "unix" {
		return err == nil
	}
	host, _, err := net.SplitHostPort(at)
	ip := net.ParseIP(host)
	return err == nil && (strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback())
}
