package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/internal/sys/certs"
	"diskv/replica"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

// site has the directories and sockets of named machines that share a secret.
type site struct {
	t    *testing.T
	root string
}

func newSite(t *testing.T) *site {
	t.Helper()
	root, err := os.MkdirTemp("", "diskvd") // socket paths have a low length limit
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(root) })
	require.NoError(t, os.WriteFile(filepath.Join(root, "secret"), []byte("0123456789abcdef0123"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(root, "password"), []byte("the-password"), 0o600))
	return &site{t, root}
}

func (s *site) dir(name string) string  { return filepath.Join(s.root, name) }
func (s *site) addr(name string) string { return "unix:" + s.dir(name) + ".s" }

// line returns a command line, in which @NAME is the address of a machine.
func (s *site) line(name, flags string) []string {
	args := []string{"--dir", s.dir(name), "--listen", s.addr(name), "--cluster-secret-file", s.dir("secret"), "--min-free-bytes", "1"}
	for word := range strings.FieldsSeq(flags) {
		parts := strings.Split(word, ",")
		for i, part := range parts {
			if other, ok := strings.CutPrefix(part, "@"); ok {
				parts[i] = s.addr(other)
			}
		}
		args = append(args, strings.Join(parts, ","))
	}
	return args
}

func (s *site) start(name, flags string) *daemon {
	s.t.Helper()
	return start(s.t, s.line(name, flags)...)
}

func (s *site) fails(name, flags string, status int, message string) {
	s.t.Helper()
	got := runNow(s.t, noEnv, s.line(name, flags)...)
	require.Contains(s.t, got.stderr, message)
	require.Equal(s.t, status, got.status)
}

// change repeats a subcommand of DISKV.MEMBERS until it succeeds.
func (s *site) change(at string, words ...string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		c, err := process.Dial(s.addr(at))
		if err != nil {
			return false
		}
		defer c.Close()
		v, err := c.Do(append([]string{"DISKV.MEMBERS"}, words...)...)
		return err == nil && v.Err() == nil
	}, patience, 5*time.Millisecond, "%v", words)
}

// votes waits until a machine votes in a place, and serves the key k.
func (s *site) votes(name string, index int) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		id, _ := datadir.ReadIdentity(nil, s.dir(name))
		return id.Phase == replica.PhaseMember && int(id.Index) == index
	}, patience, 5*time.Millisecond, "%s is member %d", name, index)
	await(s.t, s.addr(name), "v", "GET", "k")
}

func (p *daemon) says(t *testing.T, text string) {
	t.Helper()
	require.Eventually(t, func() bool { return strings.Contains(p.stderr.String(), text) }, patience, 5*time.Millisecond, text)
}

func (p *daemon) retires(t *testing.T, reason string) {
	t.Helper()
	p.says(t, "diskvd: "+reason)
	require.Equal(t, exitRetired, p.end())
}

// grown returns a group that has grown from the single node a to a, b and c.
func grown(t *testing.T) (s *site, a, b, c *daemon) {
	t.Helper()
	s = newSite(t)
	b = s.start("b", "--join @nobody,@a,@b")
	b.says(t, "waiting to join the group")
	a = s.start("a", "--bootstrap")
	await(t, s.addr("a"), "OK", "SET", "k", "v")
	s.votes("b", 1)
	c = s.start("c", "--join @b")
	s.votes("c", 2)
	for _, p := range []*daemon{a, b, c} {
		p.says(t, "voters=0,1,2")
	}
	await(t, s.addr("c"), "OK", "SET", "k", "v") // the change is settled
	return s, a, b, c
}

func TestJoinedMembersRestartWithAnyFlags(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, a, b, c := grown(t)
		for _, p := range []*daemon{a, b, c} {
			require.Equal(t, cli.ExitOK, p.end())
		}
		s.fails("b", "--index 2", cli.ExitUsage, "belongs to member 1")
		s.fails("b", "--listen @c", cli.ExitUsage, "is the address of member 2")
		s.fails("b", "--group 2", cli.ExitFailure, "belongs to group 1, not to group 2")
		b, c = s.start("b", "--peers @x,@y"), s.start("c", "--join @nobody")
		s.votes("b", 1)
		b.says(t, "replace --peers and --index by --join")

		require.NoError(t, os.RemoveAll(s.dir("a")))
		s.start("a", "") // it must not form an empty store
		s.votes("a", 0)

		c.end()
		require.NoError(t, os.RemoveAll(s.dir("c")))
		s.fails("c", "", cli.ExitFailure, "expects its member 2 at this address")
		c = s.start("c", "--join @a")
		s.votes("c", 2)

		c.end()
		require.NoError(t, os.WriteFile(filepath.Join(s.dir("c"), "IDENTITY"), []byte("damaged"), 0o600))
		s.start("c", "")
		s.votes("c", 2)
	})
}

func TestRetiredMemberStaysOut(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, a, b, c := grown(t)
		c.end()
		d := s.start("d", "--join @a --replace 2")
		s.votes("d", 2)
		require.NotContains(t, d.stderr.String(), "lost its disk")
		s.start("c", "--join @a").retires(t, "member 2 was replaced by "+s.addr("d"))

		s.change("b", "REMOVE", "0")
		a.retires(t, "member 0 was removed from its group")
		b.end()
		s.fails("a", "--join @b", exitRetired, "member 0 was removed from its group")
		s.start("b", "--join @a")
		s.votes("b", 1)
	})
}

// The disk of the founder is not mounted, and the others start late.
func TestEmptyFounderServesNothingBeforeItsGroupIsBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, a, b, c := grown(t)
		for _, p := range []*daemon{a, b, c} {
			p.end()
		}
		require.NoError(t, os.RemoveAll(s.dir("a")))
		a = s.start("a", "")
		a.says(t, "this node is empty, and waits for diskvctl init")
		s.start("b", "")
		s.start("c", "")
		s.votes("a", 0)
		require.NotContains(t, a.stderr.String(), `msg="group has formed"`)
	})
}

func TestNodeThatAwaitsInitCanStillGetPeers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		a := s.start("a", "")
		a.says(t, "waits for diskvctl init")
		a.end()
		require.Contains(t, runNow(t, noEnv, s.line("a", "--peers @a,@b --check")...).stdout, "the configuration is valid")
		s.start("a", "--peers @a,@b")
		s.start("b", "--peers @a,@b --bootstrap")
		await(t, s.addr("a"), "OK", "SET", "k", "v")
	})
}

// The disk of the founder is not mounted, and its operator takes it for a new node.
func TestSeparateStoreAtTheAddressOfAMemberEnds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, a, b, c := grown(t)
		for _, p := range []*daemon{a, b, c} {
			p.end()
		}
		require.NoError(t, os.RemoveAll(s.dir("a")))
		a = s.start("a", "")
		await(t, s.addr("a"), "OK", "DISKV.INIT")
		a.says(t, "group has formed")
		s.start("b", "")
		a.retires(t, "group 1 of cluster")
		s.fails("a", "", exitRetired, "has formed a separate store")
	})
}

func TestAllMembersMoveAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, a, b, c := grown(t)
		for name, p := range map[string]*daemon{"a": a, "b": b, "c": c} {
			p.end()
			require.NoError(t, os.Rename(s.dir(name), s.dir(name+"2")))
		}
		for _, name := range []string{"a2", "b2", "c2"} {
			s.start(name, "--peers @a2,@b2,@c2").says(t, "this member also tries")
		}
		s.votes("a2", 0)
	})
}

func TestNewAddressOfAFounderGetsTheRightAdvice(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		const founders = "--bootstrap --peers @a,@b,@c"
		s.start("a", founders)
		b, c := s.start("b", founders), s.start("c", founders)
		await(t, s.addr("c"), "OK", "SET", "k", "v")
		c.end()
		d := s.start("d", "--peers @a,@b,@d")
		d.says(t, "start this machine with --join "+s.addr("a")+" --replace 2")
		d.end()
		s.fails("d", "--join @a --replace 0", exitRetired, "member 0 still runs")
		s.start("d", "--join @a --replace 2")
		s.votes("d", 2)

		b.end()
		b = s.start("b", "")
		s.votes("b", 1)
		b.end()
		s.start("b", "--join @a --index 1").says(t, "--join excludes --peers and --index")
	})
}

func TestJoinAtAKnownAddressChangesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		const founders = "--bootstrap --peers @a,@b,@c"
		s.start("a", founders)
		s.start("b", founders)
		c := s.start("c", founders)
		await(t, s.addr("c"), "OK", "SET", "k", "v")
		c.end()
		require.NoError(t, os.RemoveAll(s.dir("c")))
		s.start("c", "--join @a")
		s.votes("c", 2)
		id, _ := datadir.ReadIdentity(nil, s.dir("c"))
		require.False(t, id.Shared || id.Since > 0, "release 0.1 can read IDENTITY")
	})
}

// A founder that listens on all interfaces takes the same path.
func TestFounderWithoutAPortAdoptsItsAddress(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		a := s.start("a", "--bootstrap --listen 127.0.0.1:0")
		a.says(t, "group has a leader")
		address := regexp.MustCompile(`listen=(\S+)`).FindStringSubmatch(a.stderr.String())[1]
		await(t, address, "OK", "SET", "k", "v")
		s.start("b", "--join "+address)
		s.votes("b", 1)
		require.Equal(t, []string{address, s.addr("b")}, datadir.ReadPlace(nil, s.dir("b")).Addresses)
	})
}

func TestUnfitJoinerGetsNoPlace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		a := s.start("a", "--bootstrap")
		await(t, s.addr("a"), "OK", "SET", "k", "v")
		s.fails("b", "--replace 1", cli.ExitUsage, "--replace needs --join")
		s.fails("b", "--join @a --replace one", cli.ExitUsage, "give the id of the dead member")
		s.fails("b", "--join @a --index 1", cli.ExitUsage, "the group chooses the id")
		s.fails("b", "--join @a --peers @a,@b", cli.ExitFailure, "give only one of them")
		s.fails("b", "--join @b", cli.ExitFailure, "this member's own address")
		s.fails("b", "--join @a --group 2", cli.ExitFailure, "leads to group 1, not to --group 2")
		s.fails("b", "--join @a --advertise :7379", cli.ExitFailure, "is no address that other members can dial")
		s.fails("b", "--join @a --listen 127.0.0.1:0", cli.ExitFailure, "give a fixed port")
		s.fails("b", "--join @a --listen @a --advertise @b", cli.ExitFailure, "another process listens on")
		got := runNow(t, noEnv, append([]string{"shardmaster"}, s.line("b", "--join @a --password-file "+s.dir("password"))...)...)
		require.Contains(t, got.stderr, "leads to group 1, which stores keys")
		got = runNow(t, noEnv, "--dir", s.dir("b"), "--listen", s.addr("b"), "--join", s.addr("a"))
		require.Contains(t, got.stderr, "give the --cluster-secret-file of the others")
		require.NotContains(t, a.stderr.String(), "member joins")

		a.end()
		s.fails("a", "--join @b", cli.ExitFailure, "belongs to a separate single node")
	})
}

// A member accepts the members of its machine without TLS, but always dials them with it.
func TestJoinerOfAnEncryptedGroupNeedsACertificate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		require.NoError(t, certs.Generate(s.dir("tls")))
		files := certs.In(s.dir("tls"), "member")
		encrypted := "--tls-ca-file " + files.CA + " --tls-cert-file " + files.Cert + " --tls-key-file " + files.Key
		s.start("a", "--bootstrap "+encrypted)
		s.fails("b", "--join @a", cli.ExitFailure, "the group uses TLS")
		s.fails("b", "--join @a --advertise elsewhere.invalid:7379 "+encrypted, cli.ExitFailure, "give a certificate for that address")
		s.start("b", "--join @a "+encrypted).says(t, "member added")
	})
}

// A shardmaster without a password would be open until it has learned that of its cluster.
func TestJoiningShardmasterNeedsThePassword(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		password := " --password-file " + s.dir("password")
		start(t, append([]string{"shardmaster"}, s.line("a", "--bootstrap"+password)...)...)
		s.fails("b", "--join @a", cli.ExitFailure, "needs --password-file at every member")
		b := s.start("b", "--join @a"+password)
		b.says(t, "member added")
		b.end()
		s.fails("b", "", cli.ExitUsage, "needs --password-file at every member")
	})
}
