package config

import (
	"errors"
	"fmt"

	"diskv/paxos"
)

// minSecret is the length of the shortest cluster secret.
const minSecret = 16

// alone reports whether the node talks to no other member.
func (o *Options) alone() bool { return o.Single() && o.Service == paxos.ServicePlain }

// checkAccess refuses settings that leave a way around a password.
func (o *Options) checkAccess() error {
	switch {
	case o.ClusterSecret == "" && o.Password != "":
		return errors.New("a password needs a cluster secret, or any process could pose as a member: give all members the same --cluster-secret-file")
	case o.ClusterSecret == "":
	case len(o.ClusterSecret) < minSecret:
		return fmt.Errorf("--cluster-secret-file: the secret needs at least %d bytes; openssl rand -hex 32 makes one", minSecret)
	case string(o.ClusterSecret) == o.Password:
		return errors.New("--cluster-secret-file: the secret must differ from the password, or a client could pose as a member")
	case o.Password == "" && o.Service != paxos.ServicePlain:
		return errors.New("a sharded cluster with a secret needs --password-file at every member, because one open group would open the others")
	}
	return nil
}
