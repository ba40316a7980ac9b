package sim

import (
	"fmt"
	"strings"

	"diskv/paxos"
)

// describe formats a replica's status in one line.
func (n *node) describe() string {
	st := n.rep.Status()
	leader := "no leader"
	if st.HasLeader {
		leader = fmt.Sprintf("leader %d", st.Leader)
	}
	s := fmt.Sprintf("%s, %s, ballot %v, commit %d, applied %d, last %d, log from %d, snapshot %d, queued %d, undecided %d",
		st.Role, leader, st.Ballot, st.Commit, st.Applied, st.Last, st.LogStart, st.Snapshot.Slot, st.Queued, st.Undecided)
	if st.Membership.Number > 0 {
		s += fmt.Sprintf(", at %s, membership %d", n.listens, st.Membership.Number)
	}
	for id, m := range st.Members {
		s += fmt.Sprintf("; member %d has %d, silent %v", id, m.Match, m.Silence)
	}
	return s
}

// maxTold bounds the description of one message, in bytes.
const maxTold = 300

// describeMessage formats a message in one line.
func describeMessage(m paxos.Message) string {
	text := strings.TrimPrefix(fmt.Sprintf("%T%+v", m, clipped(m)), "paxos.")
	if len(text) > maxTold {
		text = text[:maxTold] + " ..."
	}
	return text
}

// clipped returns a message without the bulk data that lies beyond maxTold. Formatting it would take most
// of the time of a traced run.
func clipped(m paxos.Message) paxos.Message {
	switch m := m.(type) {
	case paxos.Accept:
		m.Entries = clippedEntries(m.Entries)
		return m
	case paxos.Promise:
		m.Entries = clippedEntries(m.Entries)
		return m
	case paxos.SnapshotChunk:
		m.Data = clippedBytes(m.Data)
		return m
	}
	return m
}

func clippedEntries(entries []paxos.Entry) (kept []paxos.Entry) {
	told := 0
	for _, e := range entries {
		e.Value = clippedBytes(e.Value)
		kept = append(kept, e)
		told += len("{Slot: Ballot: Kind: Value:}") + 2*len(e.Value)
		if told > maxTold {
			break
		}
	}
	return kept
}

// clippedBytes relies on each byte taking a digit and a space.
func clippedBytes(b []byte) []byte { return b[:min(len(b), maxTold/2)] }
