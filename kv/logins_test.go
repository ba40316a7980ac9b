package kv_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

func storeWithUsers(t *testing.T, level release.Level, edits ...string) *kv.Store {
	t.Helper()
	m := kvtest.New(t)
	m.Store.RaiseLevel(level)
	for _, edit := range edits {
		command := kv.Command{User: kv.Member, Args: kvtest.Args(t, "DISKV.ACL "+edit)}
		m.Begin()
		require.NotContains(t, m.Apply(command.Append(nil)), "ERR", edit)
	}
	return m.Store
}

func TestAdoptedLoginsDependOnlyOnTheUsers(t *testing.T) {
	moment := []string{"SETUSER a on >old", "SETUSER b on >p", "SETUSER c on >p", "SETUSER d on >p", "SETUSER same on"}
	later := append(moment[:5:5], "SETUSER a resetpass >new", "SETUSER b +get", "SETUSER c off nopass", "DELUSER d", "SETUSER e on")
	var images [][][]byte
	for _, edits := range [][]string{later, append(later[:10:10], "SETUSER x", "DELUSER x")} {
		s, present := storeWithUsers(t, release.Current, moment...), storeWithUsers(t, release.Current, edits...).Logins()
		require.Equal(t, []kv.UserChange{
			{Name: "a", Change: "passwords"}, {Name: "b", Change: "permissions"}, {Name: "c", Change: "passwords and permissions"},
			{Name: "d", Change: "deleted"}, {Name: "e", Change: "created"},
		}, present.ChangesSince(s.Logins()))
		require.NoError(t, s.AdoptLogins(present))
		require.Empty(t, present.ChangesSince(kvtest.CopyOf(t, s).Logins()))
		images = append(images, kvtest.Snapshot(t, s))
	}
	require.Equal(t, images[0], images[1])
}

func TestAnOldLevelAdoptsNoRulesThatItLacks(t *testing.T) {
	for level, rule := range map[release.Level]string{release.First: "db=1", release.Third: "+@read"} {
		s := storeWithUsers(t, level, "SETUSER a on >old")
		before := s.Logins()
		require.ErrorContains(t, s.AdoptLogins(storeWithUsers(t, release.Current, "SETUSER a on >new", "SETUSER b "+rule).Logins()), `user "b"`)
		require.Empty(t, s.Logins().ChangesSince(before))
		require.NoError(t, s.AdoptLogins(storeWithUsers(t, release.Current, "SETUSER a on >new +get").Logins()))
	}
}
