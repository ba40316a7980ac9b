package rotation

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/acl"
)

// user applies edits with the rules of a group. With lost it then reports an error, as after a lost reply.
type user struct {
	all  *acl.Users
	lost bool
}

func (u *user) Hashes() (hashes []string, _ error) {
	for _, rule := range u.all.Named("app").PasswordRules() {
		hashes = append(hashes, rule[1:])
	}
	return hashes, nil
}

func (u *user) Edit(rules ...string) error {
	next, refusal := u.all.Set("app", rules, nil)
	if refusal != "" {
		return errors.New(refusal)
	}
	u.all = next
	if u.lost {
		return errors.New("no reply")
	}
	return nil
}

// begin returns the rotation of a user with the password "old", whose file is a link.
func begin(t *testing.T, content string) (*Rotation, *user, func() string) {
	t.Helper()
	u := &user{all: acl.New()}
	require.NoError(t, u.Edit("on", ">old"))
	r := &Rotation{User: u, File: filepath.Join(t.TempDir(), "link")}
	require.NoError(t, os.WriteFile(r.File+".target", []byte(content), 0o600))
	require.NoError(t, os.Chmod(r.File+".target", 0o640))
	require.NoError(t, os.Symlink(r.File+".target", r.File))
	return r, u, func() string {
		hash, err := hashIn(r.File + ".target")
		require.NoError(t, err)
		return hash
	}
}

func TestFileAlwaysHasAPasswordThatWorks(t *testing.T) {
	r, u, inFile := begin(t, "old\n")
	u.lost = true
	_, err := r.Begin()
	require.ErrorContains(t, err, "repeat the command")
	require.Equal(t, acl.Hash("old"), inFile())

	u.lost = false
	generated, err := r.Begin()
	require.NoError(t, err)
	require.True(t, generated)
	hashes, _ := u.Hashes()
	require.Equal(t, []string{acl.Hash("old"), inFile()}, hashes)
	info, err := os.Stat(r.File)
	require.NoError(t, err)
	require.EqualValues(t, 0o640, info.Mode().Perm())
	_, err = r.Begin()
	require.ErrorContains(t, err, "a rotation is under way")

	for range 2 {
		require.NoError(t, r.Finish())
		hashes, _ = u.Hashes()
		require.Equal(t, []string{inFile()}, hashes)
	}
}

func TestOperatorMayChooseThePassword(t *testing.T) {
	r, u, inFile := begin(t, "chosen\n")
	require.ErrorContains(t, r.Finish(), "would be locked out")
	generated, err := r.Begin()
	require.NoError(t, err)
	require.False(t, generated)
	require.Equal(t, acl.Hash("chosen"), inFile())
	require.True(t, u.all.Named("app").Accepts(inFile()))

	r, _, _ = begin(t, "\n")
	_, err = r.Begin()
	require.ErrorContains(t, err, "empty")
}
