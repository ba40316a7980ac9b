//go:build e2e

package change

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

type checkout struct {
	t   *testing.T
	dir string
}

// newCheckout returns a checkout with one commit of long ago.
func newCheckout(t *testing.T) checkout {
	t.Helper()
	t.Setenv("BASE", "")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	c := checkout{t, t.TempDir()}
	c.git("init", "-b", "main")
	c.write("p/a_test.go", "package p\nfunc TestKept() {}\nfunc TestMoved() {}\nfunc TestEdited() {}\n")
	c.write("p/gone_test.go", "package p\nfunc TestGone() {}\n")
	t.Setenv("GIT_COMMITTER_DATE", "2020-01-01T00:00:00Z")
	c.commit()
	t.Setenv("GIT_COMMITTER_DATE", "")
	return c
}

func (c checkout) git(args ...string) {
	c.t.Helper()
	_, err := git(c.dir, args...)
	require.NoError(c.t, err)
}

func (c checkout) write(file, text string) {
	c.t.Helper()
	path := filepath.Join(c.dir, file)
	require.NoError(c.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(c.t, os.WriteFile(path, []byte(text), 0o600))
}

func (c checkout) commit() {
	c.t.Helper()
	c.git("add", "-A")
	c.git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "change")
}

func (c checkout) change() *Change {
	c.t.Helper()
	found, err := Find(filepath.Join(c.dir, "p"))
	require.NoError(c.t, err)
	return found
}

func TestOnlyNewAndEditedTestsBelongToTheChange(t *testing.T) {
	c := newCheckout(t)
	c.write("p/a_test.go", "package p\nfunc TestKept() {}\nfunc TestEdited() { edit() }\n")
	c.git("rm", "p/gone_test.go")
	c.commit()
	c.write("p/b ü_test.go", "package p\nfunc TestMoved() {}\nfunc TestNew() {}\n")
	found := c.change()
	require.Equal(t, []string{"p/a_test.go", "p/b ü_test.go", "p/gone_test.go"}, found.Files)
	tests, err := found.Tests("p")
	require.NoError(t, err)
	require.Equal(t, "^(TestEdited|TestNew)$", Pattern(tests))
}

func TestTheBaseIsNamedOrUpstreamOrOld(t *testing.T) {
	origin := newCheckout(t)
	require.Empty(t, origin.change().Files)
	origin.write("recent", "")
	origin.commit()
	clone := checkout{t, t.TempDir()}
	clone.git("clone", origin.dir, ".")
	require.Equal(t, []string{"recent"}, clone.change().Files, "a fresh clone takes the recent commits")

	clone.write("own", "")
	require.Equal(t, []string{"own"}, clone.change().Files)
	clone.commit()
	require.Equal(t, []string{"own"}, clone.change().Files)

	clone.git("switch", "-c", "without-upstream")
	require.Equal(t, []string{"own"}, clone.change().Files)

	t.Setenv("BASE", "HEAD~2")
	require.Equal(t, []string{"own", "recent"}, clone.change().Files)
	t.Setenv("BASE", "--help")
	_, err := Find(clone.dir)
	require.ErrorContains(t, err, `BASE="--help": name a commit`)
}
