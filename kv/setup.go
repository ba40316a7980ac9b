package kv

import (
	"diskv/internal/redis/acl"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/program"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/setup"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/work"
)

// Package setup has the users and the settings. This file has its public names, and runs the commands that carry
// both between the groups of a cluster.

// The names of package setup that callers need.
type (
	// GroupSetting describes a setting that holds for a whole group.
	GroupSetting = setup.GroupSetting
	// Syntax converts between the text of a setting and its value.
	Syntax = setup.Syntax
	// Logins are the users of a group without the rest of its state.
	Logins = setup.Logins
	// UserChange tells how a user differs between two moments.
	UserChange = setup.UserChange
)

// GroupSettings are in the order of their names.
var GroupSettings = setup.GroupSettings

// IntegerSyntax accepts integers from low to high.
func IntegerSyntax(low, high int64) Syntax { return setup.IntegerSyntax(low, high) }

// SizeSyntax accepts low to high bytes, with an optional unit such as mb.
func SizeSyntax(low, high int64) Syntax { return setup.SizeSyntax(low, high) }

// ChoiceSyntax accepts one of the words in any case. The value is the index of the word.
func ChoiceSyntax(words ...string) Syntax { return setup.ChoiceSyntax(words...) }

// EditUsers returns the users after DISKV.ACL with these arguments, of which there are at least two.
func EditUsers(users *acl.Users, args [][]byte, known acl.Catalog) (_ *acl.Users, refusal string) {
	return setup.EditUsers(users, args, known)
}

// IsUsersRecord reports whether a record of an image has the users. Only an image with [Logins.Edited] has one.
func IsUsersRecord(record []byte) bool { return len(record) > 0 && record[0] == image.Users }

// Users returns the users of the group.
func (s *Store) Users() *acl.Users { return s.setup.Users }

// Settings returns the settings of the group. The caller must only read them.
func (s *Store) Settings() *command.Settings { return &s.setup.Settings }

// Setting returns the present value of a setting.
func (s *Store) Setting(g *GroupSetting) int64 { return g.ValueIn(&s.setup.Settings) }

// MemoryCap returns the setting maxmemory in bytes; 0 means none. The leader includes it in
// the limit of each batch.
func (s *Store) MemoryCap() int64 { return s.setup.Settings.MaxMemory }

// Logins returns the present users. They do not keep the store alive.
func (s *Store) Logins() Logins { return s.setup.Logins() }

// AdoptLogins replaces the users of a restored state by later ones, all or none.
func (s *Store) AdoptLogins(later Logins) error { return s.setup.AdoptLogins(later, s.setupFacts()) }

func (s *Store) setupFacts() setup.Facts {
	return setup.Facts{Level: s.level, Shares: s.SharesSetup(), Group: s.shards.Group(), Date: command.AddSaturated(s.now(), s.wallOffset)}
}

var _ setup.Env = storeEnv{}

func (e storeEnv) Setup() (*setup.Group, setup.Facts) { return &e.setup, e.setupFacts() }

func (e storeEnv) ChangeSettings(next command.Settings) (refusal string) {
	s := e.Store
	if refusal := refuseEndOfValuesOnDisk(s, &next); refusal != "" {
		return refusal
	}
	fed := replication.IndexFeatures(0, &s.setup.Settings)
	s.replaceSettings(next)
	if fed != replication.IndexFeatures(0, &next) && s.feed.On() && !s.replicaOf.Frozen() {
		s.feed.RepeatIndexes(s.feedFacts())
	}
	return ""
}

func (s *Store) replaceSettings(next command.Settings) {
	if next.TimeLimit != s.setup.Settings.TimeLimit {
		s.scripting.ClearPenalties()
	}
	s.setup.Settings = next
}

// Setup returns the encoded users and settings of the group. It has hashes of passwords.
func (s *Store) Setup() []byte { return s.setup.Encode() }

// TakesSetup reports whether the group copies setups now.
func (s *Store) TakesSetup() bool { return s.has(release.CopiedSetup) && !s.shards.HoldsShards() }

// SetupCommand returns the log command that adds the setup of another group to this one. It
// returns nil if that would change nothing, and an error if the setup is malformed or does not fit.
// The command may be applied late or repeatedly.
func (s *Store) SetupCommand(encoded []byte) ([]byte, error) {
	if !s.TakesSetup() {
		return nil, nil
	}
	users, settings, err := s.setup.AfterCopy(encoded, s.level)
	if err != nil || users == s.setup.Users && settings == s.setup.Settings {
		return nil, err
	}
	return sharding.AppendPayload(nil, sharding.KindSetup, encoded), nil
}

// copySetup executes the result of [Store.SetupCommand].
func (s *Store) copySetup(encoded []byte) (refusal string) {
	s.work += work.Hash * int64(len(encoded))
	if s.TakesSetup() {
		users, settings, err := s.setup.AfterCopy(encoded, s.level)
		if err != nil {
			return "ERR the users and settings of another group were not copied: " + err.Error()
		}
		s.setup.Users, s.setup.Settings = users, settings
	}
	s.space.AddEffect(s.setup.Users.Version<<32 ^ uint64(s.setup.Users.Bytes()))
	return ""
}

// mergeSetup applies the changes of another group, all or none.
func (s *Store) mergeSetup(encoded []byte) (refusal string) {
	if !s.SharesSetup() {
		return "ERR this group does not share its users and settings yet"
	}
	s.work += work.Users + work.Hash*int64(len(encoded))
	settings, effect, err := s.setup.Merge(encoded, s.level)
	if err != nil {
		return "ERR malformed command in the log: " + err.Error()
	}
	s.replaceSettings(settings)
	s.space.AddEffect(effect)
	return ""
}

// SharesSetup reports whether the group has one set of users and settings with the other groups of its cluster.
func (s *Store) SharesSetup() bool { return s.shards.Config() != nil && s.has(release.SharedSetup) }

// SetupVersion is like [Store.ProgramsVersion] for users and settings.
func (s *Store) SetupVersion() uint64 { return s.setup.Ledger.Version() }

// SetupAfter is like [Store.ProgramsAfter] for users and settings. The changes have hashes of passwords.
func (s *Store) SetupAfter(version uint64) (changes ProgramChanges) {
	changes.Encoded, changes.Last, changes.More = s.setup.Ledger.After(version, program.MaxChangesBytes)
	return changes
}

// MergeSetupCommand is like [Store.MergeCommand] for users and settings.
func (s *Store) MergeSetupCommand(encoded []byte) ([]byte, error) {
	lacking, err := s.setup.Lacking(encoded, s.level)
	if lacking == nil {
		return nil, err
	}
	return sharding.AppendPayload(nil, sharding.KindSetupChanges, lacking), nil
}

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
