package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/tests/support/bubble"
)

// link returns a connection that behaves like that of a forwarding member, and its id.
func (g *group) link(i int) (c *conn, id string) {
	c = g.dial(i)
	c.do("HELLO 3")
	id = c.do("CLIENT ID")
	require.Equal(g.t, "OK", c.do("DISKV.FORWARDED"))
	return c, id
}

func TestClientCannotAddressTheLinkOfAMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2)
		link, id := g.link(g.leader())
		guest := g.dial(g.leader())
		require.Equal(t, "OK", link.do("DISKV.BLOCK 60000 0"))
		require.NoError(t, link.SendRaw("BLPOP jobs 0\r\n", 2))
		link.receive() // its ticket
		require.Equal(t, []string{"-ERR The client ID you want redirect to does not exist", "0", "0", "1"},
			guest.pipeline("CLIENT TRACKING ON BCAST REDIRECT "+id, "CLIENT UNBLOCK "+id, "CLIENT KILL ID "+id, "RPUSH jobs a"))
		require.Equal(t, `["jobs" "a"]`, link.receive())
	})
}

func TestConnectionThatBecomesALinkGetsNoMessages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2)
		link, guest := g.dial(g.leader()), g.dial(g.leader())
		link.do("HELLO 3")
		require.Equal(t, "OK", guest.do("CLIENT TRACKING ON BCAST REDIRECT "+link.do("CLIENT ID")))
		require.Equal(t, "OK", link.do("DISKV.FORWARDED"))
		require.Equal(t, "OK", guest.do("SET k v"))
		for range 3 {
			require.Equal(t, `"v"`, link.do("GET k"))
		}
	})
}

func TestSessionsBelongToTheirUsersAtEveryMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, secured)
		root := g.logIn(g.leader(), firstPassword)
		require.Equal(t, "OK", root.do("ACL SETUSER guest on >pw ~* +@all"))
		for i := range g.nodes {
			once := "DISKV.ONCE k " + root.text("DISKV.SESSION")
			owner, guest := g.logIn(i, firstPassword), g.logIn(1-i, "guest pw")
			require.Equal(t, `"secret"`, owner.do(once+" 1 EVAL return'secret' 0"))
			for _, line := range []string{once + " 1 GET k", once + " 2 SET k v", strings.Replace(once, "DISKV.ONCE", "Diskv.Once", 1) + " 2 SET k v"} {
				require.Equal(t, "-SESSIONINVALID the session belongs to another user: start a new session", guest.do(line))
			}
			require.Equal(t, `"secret"`, g.logIn(1-i, firstPassword).do(once+" 1 EVAL return'secret' 0"), "the owner may change the member")
		}
	})
}

func TestSessionsOfMembersBelongToNoUser(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, secured, lagging)
		root, forwarded := g.logIn(g.leader(), firstPassword), g.logIn(g.follower(), firstPassword)
		large := strings.Repeat("v", 2*kv.MaxSessionReply)
		require.Equal(t, "OK", forwarded.args("SET", "k", large))
		require.Equal(t, large, forwarded.text("GETSET k small"))

		sessions, err := g.nodes[g.leader()].Sessions()
		require.NoError(t, err)
		require.Len(t, sessions, 1)
		require.Contains(t, string(sessions[0].Reply), large, "a repetition after a failover needs the reply")
		for _, c := range []*conn{root, forwarded} {
			for _, name := range []string{"DISKV.ONCE", "Diskv.Once"} {
				require.Contains(t, c.do(name+" k "+sessions[0].ID.String()+" 9 SET k stolen"), "-SESSIONINVALID")
			}
		}
		require.Equal(t, "OK", forwarded.do("SET k mine"))
		require.Equal(t, `"mine"`, root.do("GET k"))
	})
}
