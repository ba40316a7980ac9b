package admin

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"diskv/paxos"
	"diskv/server/internal/cluster"
	"diskv/server/node"
)

// secondChannel has the fields about a stream that arrives beside a full copy. No member asks for that.
const secondChannel = "replicas_repl_buffer_size replicas_repl_buffer_peak"

// isReplica reports whether INFO gives the member that role.
func (s report) isReplica(st *node.Status) bool {
	leading := st.HasLeader && int(st.Leader) == s.opts.Index
	return st.Source.Following() || !leading && !s.appearance.Standalone()
}

func (s report) infoReplication(w *strings.Builder, st node.Status) {
	defer s.infoFeed(w, st)
	defer infoMigration(w, &st)
	if st.Source.Following() {
		s.infoSource(w, &st)
		field(w, "connected_slaves", 0)
		return
	}
	if s.appearance.Standalone() {
		infoLoneMaster(w)
		return
	}
	if !s.isReplica(&st) {
		field(w, "role", "master")
		s.infoFollowers(w, st)
		return
	}
	field(w, "role", "slave")
	host, port := "", ""
	if st.HasLeader {
		var number int
		host, number = cluster.HostPort(s.Router.PeerAddr(st.Leader))
		if !strings.HasPrefix(host, "unix:") {
			port = strconv.Itoa(number)
		}
	}
	field(w, "master_host", host)
	field(w, "master_port", port)
	if st.HasLeader {
		field(w, "master_link_status", "up")
		field(w, "master_last_io_seconds_ago", int64(st.Silence(st.Leader)/time.Second))
	} else {
		down := int64(-1)
		if v := s.Router.View(); v.HadLeader {
			down = int64(st.Silence(v.Leader) / time.Second)
		}
		field(w, "master_link_status", "down")
		field(w, "master_last_io_seconds_ago", -1)
		field(w, "master_link_down_since_seconds", down)
	}
	field(w, "master_sync_in_progress", boolInt(st.Role == "recovering"))
	field(w, "slave_read_repl_offset", max(st.Last, st.Applied))
	field(w, "slave_repl_offset", st.Applied)
	lacking(w, secondChannel)
	field(w, "slave_priority", cluster.ReplicaPriority)
	field(w, "slave_read_only", 1)
	field(w, "replica_announced", boolInt(s.Router.View().Offered().Has(st.Identity.Index)))
	field(w, "connected_slaves", 0)
}

// infoLoneMaster writes the replication section of a Redis without replicas. A client would
// otherwise open connections of its own to them, which reorder its commands.
func infoLoneMaster(w *strings.Builder) {
	field(w, "role", "master")
	field(w, "connected_slaves", 0)
}

// infoFollowers lists the other members in the format of Redis. offset is the last slot
// that a member holds durably. lag is the time since its last answer in seconds.
func (s *Service) infoFollowers(w *strings.Builder, st node.Status) {
	followers := connectedFollowers(&st)
	field(w, "connected_slaves", len(followers))
	for at, i := range followers {
		m := st.Members[i]
		host, port := cluster.HostPort(s.Router.PeerAddr(paxos.ReplicaID(i)))
		state := "online"
		if m.Match < st.LogStart {
			state = "wait_bgsave"
		}
		fmt.Fprintf(w, "slave%d:ip=%s,port=%d,state=%s,offset=%d,lag=%d,type=replica\r\n", at, host, port, state, m.Match, int64(m.Silence.Seconds()))
	}
}

// connectedFollowers returns the ids of the voters to which a leader has a connection.
func connectedFollowers(st *node.Status) []int {
	var all []int
	for _, p := range st.Peers {
		if p.Connected && int(p.Peer) < len(st.Members) && st.Membership.Voters.Has(paxos.ReplicaID(p.Peer)) {
			all = append(all, int(p.Peer))
		}
	}
	return all
}
