package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/sys/certs"
	"diskv/internal/sys/conf"
	"diskv/paxos"
	"diskv/server/transport"
)

// minSecret is the length of the shortest cluster secret.
const minSecret = 16

// alone reports whether the node talks to no other member.
func (o *Options) alone() bool {
	for i, address := range o.Peers {
		if address != "" && i != o.Index {
			return false
		}
	}
	unknownOthers := o.joining() || o.placeOnly && (o.Index > 0 || o.founders > 1)
	return o.Service == paxos.ServicePlain && !unknownOthers
}

// checkAccess refuses settings that leave a way around a password.
func (o *Options) checkAccess() error {
	switch secrets := o.ClusterSecret.Lines(); {
	case o.TLS != (certs.Files{}) && (o.TLS.Cert == "" || o.TLS.Key == ""):
		return errors.New("TLS needs both --tls-cert-file and --tls-key-file; diskvctl cert makes them for a test, and diskvctl setup for production")
	case o.TLSAuthClients && o.TLS.CA == "":
		return errors.New("--tls-auth-clients needs the CA certificate of the clients: give --tls-ca-file")
	case o.ClusterSecret == "" && o.TLS.Cert != "":
		return errors.New("TLS does not tell members from clients: give all members the same --cluster-secret-file")
	case o.ClusterSecret == "" && o.Password != "":
		return errors.New("a password needs a cluster secret, or any process could pose as a member: give all members the same --cluster-secret-file")
	case o.ClusterSecret == "":
	case len(secrets) > 2:
		return errors.New("--cluster-secret-file: the file must have one line, or two during a change of the secret")
	case slices.ContainsFunc(secrets, func(s transport.Secret) bool { return len(s) < minSecret }):
		return fmt.Errorf("--cluster-secret-file: the secret needs at least %d bytes; openssl rand -hex 32 makes one", minSecret)
	case slices.Contains(secrets, transport.Secret(o.Password)):
		return errors.New("--cluster-secret-file: the secret must differ from the password, or a client could pose as a member")
	case o.Password != "" || o.Service == paxos.ServicePlain:
	case o.Shardmaster() || !o.Resumed() && !o.joining(): // a running group has its users, but a shardmaster must learn its password first
		return errors.New("a sharded cluster with a secret needs --password-file at every member, because one open group would open the others")
	}
	return nil
}

// LoadTLS loads the TLS files of complete options, if there are any.
func (o *Options) LoadTLS() error {
	var problems conf.Problems
	if o.TLS.Cert != "" {
		certificates, err := o.TLS.Follow(o.Logger)
		problems.Add(err)
		if err == nil {
			o.certificates = certificates
		}
	}
	_, err := o.SourceTLSConfig()
	problems.Add(err)
	return problems.Err()
}

// Credentials identify this member to others, after LoadTLS.
func (o *Options) Credentials() transport.Credentials {
	return transport.Credentials{Secret: o.ClusterSecret, Certificates: o.certificates}
}

// ServerTLS returns the settings of both listeners after LoadTLS, or nil without TLS.
func (o *Options) ServerTLS() *tls.Config {
	if o.certificates == nil {
		return nil
	}
	return o.certificates.Server(o.TLSAuthClients)
}
