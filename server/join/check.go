package join

import (
	"crypto/tls"
	"errors"
	"fmt"
	"syscall"

	"diskv/datadir"
	"diskv/internal/redis/verdict"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/sockets"
	"diskv/paxos"
	"diskv/server/transport"
)

// check returns an error if this member could not work in a group. conn leads to one of its members.
func (j *joiner) check(group *datadir.Place, conn *Conn) error {
	o := *j.o
	switch masters := group.Service == paxos.ServiceShardmaster; {
	case o.Shardmaster() && !masters:
		return fmt.Errorf("--join leads to group %d, which stores keys: give the address of a shardmaster, or omit the word shardmaster", group.Group)
	case masters && (o.Group != 0 || len(o.Shardmasters) > 0):
		return errors.New("--join leads to the shardmasters: give the address of a member of the group, or omit --group and --shardmasters")
	case o.Group != 0 && o.Group != group.Group:
		return fmt.Errorf("--join leads to group %d, not to --group %d: correct the address, or omit --group", group.Group, o.Group)
	}
	if err := o.CheckReachable(group.Addresses, conn.socket.LocalAddr(), conn.socket.RemoteAddr()); err != nil {
		return err
	}
	if source := o.Credentials().Certificates; source != nil {
		if err := checkCertificate(source.Config(), j.own); err != nil {
			return err
		}
	} else if err := checkPlaintext(conn); err != nil {
		return err
	}
	o.Group = group.Group
	o.Service = group.Service
	o.Shardmasters = group.Shardmasters
	if err := o.Validate(); err != nil {
		return err
	}
	return checkListen(o.Listen)
}

// checkPlaintext returns an error unless the group runs without TLS. It asks, because a member accepts
// other members of its machine even without TLS.
func checkPlaintext(conn *Conn) error {
	reply, err := conn.Do("CONFIG", "GET", "tls-cert-file")
	switch {
	case err != nil:
		return waitError{err}
	case verdict.InvitesRetry(verdict.CodeOf(reply.Err())):
		return waitError{reply.Err()}
	case len(reply.Elems) == 2 && len(reply.Elems[1].Str) > 0:
		return errors.New("--join: the group uses TLS, and could not connect to this member: give --tls-cert-file, --tls-key-file and --tls-ca-file")
	}
	return nil
}

// checkCertificate returns an error if the others would refuse the certificate at an address.
func checkCertificate(config *tls.Config, address string) error {
	if err := config.Certificates[0].Leaf.VerifyHostname(certs.For(config, address).ServerName); err != nil {
		return fmt.Errorf("--tls-cert-file: the other members could not connect to %s: %w; give a certificate for that address, or another --advertise", address, err)
	}
	return nil
}

// checkListen returns an error if this process cannot have its address. The group would otherwise
// give a place to another process, or answer with the place of a running member.
func checkListen(address string) error {
	network, at, err := transport.ParseAddress(address)
	if err != nil {
		return err
	}
	if network == "unix" { // a stale socket is no obstacle
		conn, err := sockets.Dial(network, at)
		if err != nil {
			return nil // nobody listens
		}
		_ = conn.Close()
		return fmt.Errorf("--listen: another process listens on %s: stop that one, or give another address", address)
	}
	l, err := sockets.Listen(network, at)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("--listen: %w: another process has it: stop that one, or give another address", err)
	case err != nil:
		return fmt.Errorf("--listen: %w: give an address of this machine", err)
	}
	return l.Close()
}
