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

// listenAtStart exceeds the pause between two attempts of a member to reach one that was unreachable, and has refused nobody.
const listenAtStart = 1250 * time.Millisecond

// Resume replaces Peers and Index by the place that the data directory has in a group that the
// member has joined, or that has changed. size is the number of founders. Vacant places have no address.
func (o *Options) Resume(index, size int, addresses []string) {
	o.findDetours(index, addresses)
	o.Index, o.founders = index, size
	o.Peers = make([]string, max(len(addresses), index+1))
	copy(o.Peers, addresses)
	o.placeOnly = len(addresses) == 0 || o.placeOnly // a second call gets the list of the first
	if o.placeOnly {
		o.Peers[index] = cmp.Or(o.Advertise, o.Listen)
	}
}

// findDetours recognises Peers that were edited for a move of machines: they have an address for each
// member, in the order of the ids, and this member's is its new one. A group whose majority has moved
// could never decide on the new addresses otherwise.
func (o *Options) findDetours(index int, addresses []string) {
	known := slices.DeleteFunc(slices.Clone(addresses), func(a string) bool { return a == "" })
	if o.Resumed() || index >= len(addresses) || len(known) != len(o.Peers) {
		return
	}
	own, at := cmp.Or(o.Advertise, o.Listen), slices.Index(known, addresses[index])
	if at < 0 || o.Peers[at] != own || slices.Contains(known, own) {
		return
	}
	o.detours = map[string]string{}
	for i, address := range known {
		if o.Peers[i] != address {
			o.detours[address] = o.Peers[i]
		}
	}
}

// Detour returns a second address of the member that the group knows at address, or an empty string.
func (o *Options) Detour(address string) string { return o.detours[address] }

// Resumed reports whether Peers and Index come from the data directory.
func (o *Options) Resumed() bool { return o.founders > 0 }

// joining reports whether the group has yet to tell the member its place.
func (o *Options) joining() bool { return len(o.Join) > 0 && !o.Resumed() }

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

// AwaitsInit reports whether an empty single node waits for diskvctl init or Bootstrap. One that others can
// join may be the founder of a larger group, with a lost disk.
func (o *Options) AwaitsInit() bool { return o.AwaitInit || o.sharesSecret() }

// ListenFirst returns 0.
//
// Deprecated: an empty node that others can join waits without a limit; see [Options.AwaitsInit].
func (o *Options) ListenFirst() time.Duration { return 0 }

// ListenAtStart returns the time for which the only voter of a group waits for members before it
// serves. Its machine may have been rolled back to a time before the group grew. Only an experiment
// on one machine does not wait.
func (o *Options) ListenAtStart() time.Duration {
	if !o.sharesSecret() || o.Bootstrap && local(o.Listen) {
		return 0
	}
	return listenAtStart
}

func (o *Options) sharesSecret() bool { return o.ClusterSecret != "" && !o.ownSecret }

func (o *Options) checkJoin() error {
	switch {
	case o.Replace == nil:
	case o.AwaitPlace:
		return errors.New("--replace changes the members, and --await-place leaves that to diskvctl member: give only one of them")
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

// CheckReachable returns an error if members at the given addresses and this one could not dial each
// other. near and far are the ends of a connection to one of them.
func (o *Options) CheckReachable(members []string, near, far net.Addr) error {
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
	example, elsewhere := "HOST:"+port, false // elsewhere: the connection leaves this machine
	if at, ok := near.(*net.TCPAddr); ok && !at.IP.IsLoopback() {
		other, ok := far.(*net.TCPAddr)
		example, elsewhere = net.JoinHostPort(at.IP.String(), port), ok && !other.IP.Equal(at.IP)
	}
	hidden := slices.IndexFunc(members, local)
	switch {
	case port == "0":
		return fmt.Errorf("%s %s: the group must find this member again after a restart: give a fixed port", flag, own)
	case wildcard(net.JoinHostPort(host, port)):
		return fmt.Errorf("%s %s is no address that other members can dial: name this machine, for example with --advertise %s", flag, own, example)
	case elsewhere && local(own):
		return fmt.Errorf("%s %s is only reachable from this machine, but the group has a member at %v: give an address such as %s %s",
			flag, own, far, flag, example)
	case elsewhere && hidden >= 0:
		return fmt.Errorf("--join: the group knows its member %d at %s, which this machine cannot reach: first run diskvctl member move %d ADDRESS",
			hidden, members[hidden], hidden)
	}
	return nil
}

// Reachable reports whether an address can lead to its member from the machines of some others. A name
// may stand for this machine, so only an IP address counts as another one.
func Reachable(address string, from []string) bool {
	return !wildcard(address) && (!local(address) || !slices.ContainsFunc(from, func(other string) bool {
		host, _, _ := net.SplitHostPort(other)
		return !local(other) && net.ParseIP(host) != nil
	}))
}

// AddressFor returns the address under which a single node with the address own can admit a newcomer.
// If own is a wildcard or has no port, that is reached, at which a request has arrived.
func AddressFor(own string, reached net.Addr, newcomer string) (string, error) {
	address := own
	if wildcard(own) || strings.HasSuffix(own, ":0") {
		at, ok := reached.(*net.TCPAddr)
		if !ok || at.IP.IsLoopback() && !local(newcomer) {
			return "", fmt.Errorf("this node listens on %s, and does not know at which address %s can reach it:"+
				" send the request to that address, or start the node with --advertise", own, newcomer)
		}
		address = at.String()
	}
	return address, nil
}

// wildcard reports whether an address stands for all interfaces.
func wildcard(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
}
