package kv_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

// upgradedGroup returns a group that shares its setup, after it has executed some commands at level 0.2.
func upgradedGroup(t *testing.T, m *machine, before ...string) *machine {
	t.Helper()
	for _, line := range before {
		require.NotContains(t, m.do(line), "ERR")
	}
	m.store.RaiseLevel(release.SharedSetup)
	require.Zero(t, m.store.SetupVersion())
	return m
}

// learnSetup copies the changes of another group.
func (m *machine) learnSetup(from *machine) {
	m.t.Helper()
	command, err := m.store.MergeSetupCommand(from.store.SetupAfter(0).Encoded)
	require.NoError(m.t, err)
	if command != nil {
		require.Equal(m.t, "+OK\r\n", m.apply(command))
	}
	m.store = copyOf(m.t, m.store)
}

func TestUpgradedGroupsKeepTheirUsersUntilAnEdit(t *testing.T) {
	a := upgradedGroup(t, sharingGroup(t, 1), "DISKV.ACL SETUSER both on +get", "DISKV.SETTINGS lfu-log-factor 3")
	b := upgradedGroup(t, sharingGroup(t, 2), "DISKV.ACL SETUSER both off", "DISKV.ACL SETUSER fired on nopass")
	b.learnSetup(a)
	require.NotEqual(t, a.store.Users().Named("both").Line(), b.store.Users().Named("both").Line())
	born := b.store.Users().Named("both").Born

	a.do("DISKV.ACL SETUSER both")
	a.do("DISKV.ACL DELUSER fired")
	a.do("DISKV.ACL CHANNELS allchannels")
	a.do("DISKV.ACL FIRST 2bd806c97f0e00af1a1fc3328fa763a9269723c8db8fac4f93af71db186d6e90")
	a.do("DISKV.SETTINGS maxmemory-policy allkeys-lru maxmemory 1000000000")
	b.learnSetup(a)
	users := b.store.Users()
	require.Equal(t, a.store.Users().Named("both").Line(), users.Named("both").Line())
	require.Equal(t, born, users.Named("both").Born, "its connections stay")
	require.Nil(t, users.Named("fired"))
	require.True(t, users.AllChannels)
	require.True(t, users.Open(), "the first password stays in its group")
	require.Equal(t, "allkeys-lru", b.store.Policy())
	require.Zero(t, b.store.MemoryCap())

	a.do("DISKV.ACL DELUSER both")
	a.do("DISKV.ACL SETUSER both on")
	b.learnSetup(a)
	require.NotEqual(t, born, b.store.Users().Named("both").Born, "a missed deletion ends its connections")

	a.do(`DISKV.ACL LOAD "other on nopass"`)
	b.learnSetup(a)
	require.Nil(t, b.store.Users().Named("both"))
	require.True(t, b.store.Users().Named("other").Accepts(""))
}

func TestAnOldSetupUndoesNoSharedChange(t *testing.T) {
	behind := upgradedGroup(t, sharingGroup(t, 1), "DISKV.ACL SETUSER fired on nopass", "DISKV.ACL SETUSER kept on", "DISKV.SETTINGS maxmemory-policy allkeys-lru")
	ahead, heir := upgradedGroup(t, sharingGroup(t, 3)), upgradedGroup(t, sharingGroup(t, 2))
	ahead.do("DISKV.ACL DELUSER fired")
	ahead.do("DISKV.SETTINGS maxmemory-policy noeviction")
	heir.learnSetup(ahead)
	command, err := heir.store.SetupCommand(behind.store.Setup())
	require.NoError(t, err)
	require.Equal(t, "+OK\r\n", heir.apply(command))
	require.Nil(t, heir.store.Users().Named("fired"))
	require.NotNil(t, heir.store.Users().Named("kept"))
	require.Equal(t, "noeviction", heir.store.Policy())
	command, _ = heir.store.SetupCommand(behind.store.Setup())
	require.Nil(t, command, "the mover would wait for ever")
}

var mergeOfOneSetting = golden.Hex(`81 0d 0000 38000000 01 0000000000000000 0000000000000000 0900000000000000 0100000000000000
	0e000000 6c66752d6c6f672d666163746f72 01000000 33`)

func TestFormatOfSetupChanges(t *testing.T) {
	old := sharingGroup(t, 2)
	require.Contains(t, old.apply(mergeOfOneSetting), "-ERR malformed migration command")
	m := upgradedGroup(t, old)
	command, err := m.store.MergeSetupCommand(mergeOfOneSetting[8:])
	require.NoError(t, err)
	require.Equal(t, mergeOfOneSetting, command)
	require.Equal(t, "+OK\r\n", m.apply(command))
	require.Equal(t, mergeOfOneSetting[8:], m.store.SetupAfter(0).Encoded)
	read, err := kv.MigrationFormat.Describe(command)
	require.NoError(t, err)
	require.Equal(t, "setup changes", read.Name)
}

func FuzzMergeSetup(f *testing.F) {
	source := upgradedGroup(&testing.T{}, sharingGroup(&testing.T{}, 1))
	source.do("DISKV.ACL SETUSER app on +get ~a*")
	source.do("DISKV.ACL DELUSER other")
	f.Add(source.store.SetupAfter(0).Encoded)
	f.Add(mergeOfOneSetting[8:])
	f.Fuzz(func(t *testing.T, changes []byte) {
		m := upgradedGroup(t, sharingGroup(t, 2))
		if command, _ := m.store.MergeSetupCommand(changes); command != nil {
			require.Equal(t, "+OK\r\n", m.apply(command))
			again, _ := m.store.MergeSetupCommand(changes)
			require.Nil(t, again, "the mover would wait for ever")
		}
		require.Equal(t, m.store.Digest(), copyOf(t, m.store).Digest())
	})
}

func TestLoadSharesOnlyTheDefaultUserOfItsFile(t *testing.T) {
	a, b := upgradedGroup(t, sharingGroup(t, 1)), upgradedGroup(t, sharingGroup(t, 2))
	b.do("DISKV.ACL SETUSER default off")
	a.do(`DISKV.ACL LOAD "other on nopass"`)
	b.learnSetup(a)
	require.False(t, b.store.Users().Open())

	a.learnSetup(b)
	a.do(`DISKV.ACL LOAD "default on nopass ~* &* +@all"`)
	b.learnSetup(a)
	require.True(t, b.store.Users().Open())
}

func TestChangesOfANewLevelWaitForThatLevel(t *testing.T) {
	for _, line := range []string{"DISKV.SETTINGS redis-version 7.4", "DISKV.SETTINGS rdb-dialect redis-8.8", "DISKV.ACL SETUSER u +@write"} {
		a, b := upgradedGroup(t, sharingGroup(t, 1)), upgradedGroup(t, sharingGroup(t, 2))
		a.store.RaiseLevel(release.Fourth)
		a.do(line)
		a.store = copyOf(t, a.store)
		_, err := b.store.MergeSetupCommand(a.store.SetupAfter(0).Encoded)
		require.Error(t, err, line)
		b.store.RaiseLevel(release.Fourth)
		b.learnSetup(a)
		require.Equal(t, a.store.Setup(), b.store.Setup(), line)
	}
}

func TestAClusterKeepsAChosenReplicatePublishThroughTheUpgrade(t *testing.T) {
	setting := kv.GroupSettings[slices.IndexFunc(kv.GroupSettings, func(g *kv.GroupSetting) bool { return g.Name == "replicate-publish" })]
	var groups []*machine
	for id := range shard.GroupID(3) {
		g := sharingGroup(t, id+1)
		g.do("PING")
		g.store.RaiseLevel(release.ReplicatedMessages)
		groups = append(groups, g)
	}
	editor, early, late := groups[0], groups[1], groups[2]
	editor.mustDo("DISKV.SETTINGS replicate-publish no")
	early.learnSetup(editor)
	for _, g := range groups {
		g.store.RaiseLevel(release.MessagesAfterUpgrades)
	}
	require.EqualValues(t, 1, late.store.Setting(setting), "it knows of no choice")
	late.learnSetup(editor)
	for i, g := range groups {
		require.Zero(t, g.store.Setting(setting), i)
	}
}

func TestOnlyANewGroupReportsRedis8(t *testing.T) {
	fresh := kv.New()
	fresh.RaiseLevel(release.VersionSetting)
	require.Equal(t, "8.0.0", fresh.Settings().RedisVersion.String())
	require.Empty(t, fresh.Image().ChangedSettings())

	old := upgradedGroup(t, sharingGroup(t, 1))
	old.store.RaiseLevel(release.VersionSetting)
	require.Equal(t, "7.2.4", old.store.Settings().RedisVersion.String())

	joining := kv.NewSharded(2)
	joining.RaiseLevel(release.VersionSetting)
	command, err := joining.SetupCommand(old.store.Setup())
	require.NoError(t, err)
	joining.Apply(nil, command)
	require.Equal(t, "7.2.4", joining.Settings().RedisVersion.String(), "a new group takes the version of its cluster")
}
