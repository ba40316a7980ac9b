package kv

import (
	"diskv/internal/release"
	"diskv/kv/internal/setup"
)

// A store executes a command on all keys, such as KEYS, for its own shards. In a cluster that forwards, a member combines
// the replies of all groups. A script cannot, so the store refuses it such a command, and must know whether the cluster forwards.
// The setting keyspace-scope holds that, and travels between the groups like any other. Below [release.ClusterForward] the
// option forward of each group is apart from it.

// ClusterScope reports whether commands on all keys and keyspace events cover all groups of a cluster.
func (s *Store) ClusterScope() bool {
	return s.Sharded() && s.setup.Settings.KeyspaceScope == setup.ScopeCluster
}

// ClusterForward returns the option forward of the group's cluster. Unless ok, the group follows its own option.
func (s *Store) ClusterForward() (forwards, ok bool) {
	return s.ClusterScope(), s.shards.Config() != nil && s.has(release.ClusterForward)
}

// ForwardCommand returns the command that sets the option forward of a cluster, or of the one that the group will begin.
func ForwardCommand(forwards bool) *Command {
	scope := "group"
	if forwards {
		scope = "cluster"
	}
	return &Command{User: Member, Args: [][]byte{[]byte("DISKV.SETTINGS"), []byte(setup.ScopeSetting), []byte(scope)}}
}

// shareForward enters the option of a group with shards into the ledger, so that it overrides the flag of each group that joins.
func (s *Store) shareForward() {
	if _, ofCluster := s.ClusterForward(); ofCluster && s.shards.HoldsShards() {
		s.setup.ShareScope(s.shards.Group())
	}
}
