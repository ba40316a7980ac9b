package admin

import (
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/internal/cluster"
)

// roleCommands implement ROLE.
var roleCommands = []Command{
	{Spec: &kv.Spec{Name: "role", Arity: 1, Flags: kv.InAdmin | kv.NoScript | kv.Loading | kv.Stale | kv.Fast, Group: "server", Since: "2.8.12", Complexity: "O(1)",
		Summary: "Tells whether the member leads or follows."}, Run: (*Service).role},
}

// role implements ROLE. The offsets of members are slots, as in infoReplication.
func (s *Service) role(c Conn, _ [][]byte) {
	st, err := s.Node.Status()
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	c.TellRole(st.Source.Following() || st.Role != "leader" && !c.FromProxy())
	if st.Source.Following() {
		c.Reply(s.sourceRole(&st))
		return
	}
	if out := s.feedRole(); st.Role == "leader" && out != nil {
		c.Reply(out)
		return
	}
	if c.FromProxy() { // only a client of Sentinel needs the roles of the members
		out := resp.AppendBulkString(resp.AppendArray(nil, 3), "master")
		out = resp.AppendInt(out, int64(st.Commit))
		c.Reply(resp.AppendArray(out, 0))
		return
	}
	if st.Role == "leader" {
		followers := connectedFollowers(&st)
		out := resp.AppendArray(nil, 3)
		out = resp.AppendBulkString(out, "master")
		out = resp.AppendInt(out, int64(st.Commit))
		out = resp.AppendArray(out, len(followers))
		for _, i := range followers {
			host, port := cluster.HostPort(s.Router.PeerAddr(paxos.ReplicaID(i)))
			out = resp.AppendArray(out, 3)
			for _, text := range []string{host, strconv.Itoa(port), strconv.FormatUint(uint64(st.Members[i].Match), 10)} {
				out = resp.AppendBulkString(out, text)
			}
		}
		c.Reply(out)
		return
	}
	host, port, state := "", 0, "connect"
	if st.HasLeader {
		host, port = cluster.HostPort(s.Router.PeerAddr(st.Leader))
		state = "connected"
		if st.Role == "recovering" {
			state = "sync"
		}
	}
	out := resp.AppendArray(nil, 5)
	out = resp.AppendBulkString(out, "slave")
	out = resp.AppendBulkString(out, host)
	out = resp.AppendInt(out, int64(port))
	out = resp.AppendBulkString(out, state)
	out = resp.AppendInt(out, int64(st.Applied))
	c.Reply(out)
}
