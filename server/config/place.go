package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"diskv/paxos"
	"diskv/server/transport"
)

// listenFirst exceeds the longest pause between two attempts of a member to reach another one.
const listenFirst = 3500 * time.Millisecond

// Resume replaces Peers and Index by the place that the data directory has in a group that the
// member has joined, or that has changed. size is the number of founders. Vacant places have no address.
func (o *Options) Resume(index, size int, addresses []string) {
	o.Index, o.founders = index, size
	o.Peers = make([]string, max(len(addresses), index+1))
	copy(o.Peers, addresses)
}

// Resumed reports whether Peers and Index come from the data directory.
func (o *Options) Resumed() bool { return o.founders > 0 }

// Founders returns the number of members with which the group formed.
func (o *Options) Founders() int { return cmp.Or(o.founders, len(o.Peers)) }

// OwnAddress returns the address of this member according to its options. The group may know
// another one.
func (o *Options) OwnAddress() string {
	if o.Advertise == "" && o.Index >= 0 && o.Index < len(o.Peers) {
		return cmp.Or(o.Peers[o.Index], o.Listen)
	}
	return cmp.Or(o.Advertise, o.Listen)
}

// Joinable reports whether another process can know the secret of this member. The options must be
// complete.
func (o *Options) Joinable() bool { return !o.ownSecret }

// ListenFirst returns the time for which an empty node waits for members before it forms. A node
// that others could join may be the founder of a larger group, with a lost disk.
func (o *Options) ListenFirst() time.Duration {
	if !o.Single() || o.Resumed() || o.ClusterSecret == "" || o.ownSecret || o.Bootstrap {
		return 0
	}
	return listenFirst
}

func (o *Options) checkJoin() error {
	switch {
	case o.Replace == nil:
	case len(o.Join) == 0:
		return errors.New("--replace needs --join with the address of a member that runs")
	case *o.Replace < 0 || *o.Replace >= paxos.MaxReplicas:
		return fmt.Errorf("--replace %d: members have ids from 0 to %d; diskvctl member list shows them", *o.Replace, paxos.MaxReplicas-1)
	}
	for _, address := range o.Join {
		if _, _, err := transport.ParseAddress(address); err != nil {
			return fmt.Errorf("--join: %w", err)
		}
	}
	return nil
}

// CheckReachable returns an error if members at the given addresses could not dial this one. via is
// this end of a connection to one of them.
func (o *Options) CheckReachable(members []string, via net.Addr) error {
	flag, own := "--listen", o.Listen
	if o.Advertise != "" {
		flag, own = "--advertise", o.Advertise
	}
	host, port, err := net.SplitHostPort(own)
	if strings.HasPrefix(own, "unix:") {
		host, port = "localhost", "7379"
	} else if err != nil {
		return fmt.Errorf("%s: %w", flag, err)
	}
	example := "HOST:" + port
	if at, ok := via.(*net.TCPAddr); ok {
		example = net.JoinHostPort(at.IP.String(), port)
	}
	remote := slices.IndexFunc(members, func(a string) bool { return a != "" && !local(a) && !wildcard(a) })
	switch {
	case port == "0":
		return fmt.Errorf("%s %s: the group must find this member again after a restart: give a fixed port", flag, own)
	case wildcard(net.JoinHostPort(host, port)):
		return fmt.Errorf("%s %s is no address that other members can dial: name this machine, for example with --advertise %s", flag, own, example)
	case local(own) && remote >= 0:
		return fmt.Errorf("%s %s is only reachable from this machine, but the group has a member at %s: give an address such as %s %s",
			flag, own, members[remote], flag, example)
	}
	return nil
}

// wildcard reports whether an address stands for all interfaces.
func wildcard(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
}
