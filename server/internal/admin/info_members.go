package admin

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"diskv/internal/state/diskspace"
	"diskv/internal/state/upstream"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// infoMembers writes the fields of INFO diskv about each member. Their ids may have holes.
func (s *Service) infoMembers(w *strings.Builder, st *node.Status) {
	all := st.Membership
	field(w, "membership", all.Number)
	for id := range all.All().All() {
		p := all.Places[id]
		isNew, lostAt := s.Metrics.Disk(id)
		fmt.Fprintf(w, "place%d:address=%s,state=%s,priority=%d,drained=%d,new=%d",
			id, p.Address, stateOf(all, id), p.Priority, boolInt(p.Drained), boolInt(isNew && !st.Disks[id].Votes))
		if !lostAt.IsZero() {
			fmt.Fprintf(w, ",disk_lost_at=%d", lostAt.Unix())
		}
		w.WriteString("\r\n")
		if what := st.Disks[id].Contradiction; what != "" {
			field(w, fmt.Sprintf("place%d_contradiction", id), what)
		}
		if st.Members != nil {
			m := st.Members[id]
			if d := st.Disks[id]; d.Lost { // its messages are no votes
				m.Silence = min(m.Silence, d.Silence)
			}
			lag, _ := st.LagOf(int(id))
			fmt.Fprintf(w, "member%d:address=%s,accepted=%d,lag=%d,silent_ms=%d,held=%d,snapshot_sent=%d,snapshot_bytes=%d,snapshot_bytes_per_second=%d\r\n",
				id, p.Address, m.Match, lag, m.Silence.Milliseconds(), m.Held, m.Sent, m.Sending, m.CopyThroughput)
			infoProgress(w, id, m, st.Disks[id])
			if m.AsksForPermit && st.Permit.Slot != 0 && st.Permit.Member != id {
				field(w, fmt.Sprintf("place%d_awaits_permit_of", id), st.Permit.Member)
			}
		}
	}
	for _, p := range st.Peers {
		fmt.Fprintf(w, "peer%d:address=%s,connected=%d,receiving=%d,queued_bytes=%d\r\n",
			p.Peer, p.Address, boolInt(p.Connected), boolInt(p.Receiving), p.QueuedBytes)
		if p.Problem != "" {
			field(w, fmt.Sprintf("peer%d_problem", p.Peer), p.Problem)
		}
	}
}

func stateOf(m *paxos.Membership, id paxos.ReplicaID) string {
	switch {
	case m.Joining.Has(id):
		return "joining"
	case m.Leaving.Has(id):
		return "leaving"
	}
	return "voter"
}

// infoCertificate writes the next end of a certificate, if the member has TLS.
func (s *Service) infoCertificate(w *strings.Builder) {
	if e := s.opts.Credentials().Certificates.Expiry(time.Now()); e != nil {
		field(w, "certificate_expires", e.At.Unix())
		field(w, "certificate_expires_soon", boolInt(e.Soon))
		field(w, "certificate_flag", e.Flag)
	}
}

// infoProgress adds a leader's complaints about a member that it hears.
func infoProgress(w *strings.Builder, id paxos.ReplicaID, m replica.MemberStatus, d replica.DiskStatus) {
	if m.Behind && d.Votes {
		field(w, fmt.Sprintf("place%d_behind", id), 1)
	}
	if m.Stalled && d.Votes {
		field(w, fmt.Sprintf("place%d_stalled", id), 1)
	}
	if m.CopyProblem != "" && (d.Votes || d.Lost) {
		field(w, fmt.Sprintf("place%d_copy_problem", id), m.CopyProblem)
	}
}

// infoObstacles adds what keeps this member from writing, or from copying the data.
func infoObstacles(w *strings.Builder, st *node.Status) {
	if st.DiskError != nil {
		field(w, "disk_error", upstream.Line(st.DiskError.Error()))
	}
	if st.CopyError != nil {
		field(w, "copy_error", upstream.Line(st.CopyError.Error()))
	}
	if short, ok := errors.AsType[*diskspace.Shortage](st.CopyError); ok {
		field(w, "copy_lacking_bytes", short.Lacking)
		field(w, "copy_fits_in_place", boolInt(short.Curable()))
		field(w, "copy_bytes_to_keep_up", short.ToKeepUp)
	}
}
