package health

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Standing is what a member says about its part in its group, and about the others.
type Standing struct {
	Cluster string
	Group   uint64
	ID      int
	Role    string // in the consensus, such as leader, recovering or forming
	Ready   bool
	Why     string // it is not ready
	Leader  int    // the id, if [Facts.HasLeader]
	// Membership counts the changes of the members.
	Membership uint64
	Places     []Place // in the order of their ids, which may have holes
}

// The roles that decide a state.
const (
	roleLeader     = "leader"
	roleRecovering = "recovering"
	roleForming    = "forming"
)

// Place is a member as one member of its group sees it.
type Place struct {
	ID       int
	Address  string
	Priority int

	Joining, Leaving, Drained bool
	New                       bool      // its machine has yet to vote for the first time
	Lost                      bool      // it has lost its disk, and does not vote yet
	LostAt                    time.Time // of a lost disk within the last day

	Connected bool   // in both directions
	Problem   string // of the connection

	// Only a leader knows these.
	Unheard  bool          // it has no part in choosing entries now
	Silence  time.Duration // 0: unknown
	Progress string        // of its copy of the data, if it makes one
	// CopiesSnapshot means that this copy is of a snapshot, and not of the log.
	CopiesSnapshot bool
}

// place returns what a member knows of another one. f may be nil.
func (f *Facts) place(id int) Place {
	if f != nil {
		for _, p := range f.Standing.Places {
			if p.ID == id {
				return p
			}
		}
	}
	return Place{}
}

const (
	// MaxSilence is the time after which a member that its leader has not heard counts as cut off.
	MaxSilence = 2 * time.Second
	// mostPlaces exceeds every id of a member.
	mostPlaces = 8
)

// ReadStanding returns the standing in the fields of INFO, of any release.
func ReadStanding(fields map[string]string) Standing {
	r := reader{fields: fields}
	s := Standing{
		Cluster: r.text("cluster_id"), Group: uint64(r.number("group")), ID: int(r.number("member")), Role: r.text("consensus_role"),
		Ready: r.flag("ready"), Why: r.text("not_ready_because"), Leader: int(r.number("leader")), Membership: uint64(r.number("membership")),
	}
	for id := range mostPlaces {
		if p, exists := r.place(id); exists {
			s.Places = append(s.Places, p)
		}
	}
	return s
}

func (r *reader) place(id int) (_ Place, exists bool) {
	place, peer, member := r.attributes("place", id), r.attributes("peer", id), r.attributes("member", id)
	p := Place{
		ID: id, Address: place["address"], Priority: int(place.number("priority")),
		Joining: place["state"] == "joining", Leaving: place["state"] == "leaving", Drained: place["drained"] == "1", New: place["new"] == "1",
		Connected: peer["connected"] == "1" && peer["receiving"] == "1", Problem: r.text(fmt.Sprintf("peer%d_problem", id)),
		Silence: time.Duration(member.number("silent_ms")) * time.Millisecond,
	}
	if at := place.number("disk_lost_at"); at > 0 {
		p.LostAt = time.Unix(at, 0)
	}
	p.Unheard = p.Silence > MaxSilence
	size := member.number("snapshot_bytes")
	switch {
	case p.Unheard || member["held"] == "":
	case size > 0:
		p.CopiesSnapshot = true
		p.Progress = Copy{Bytes: member.number("snapshot_sent"), Total: size, Throughput: member.number("snapshot_bytes_per_second")}.String()
	default:
		p.Progress = fmt.Sprintf("copies the log: slot %d of %d", member.number("held"), r.number("slot_last"))
	}
	return p, len(place)+len(peer)+len(member) > 0 || p.Problem != ""
}

// attributes are the parts of a field of the form name=value,name=value.
type attributes map[string]string

func (r *reader) attributes(field string, id int) (all attributes) {
	text := r.text(field + strconv.Itoa(id))
	if text == "" {
		return nil
	}
	all = make(attributes)
	for part := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(part, "=")
		all[name] = value
	}
	return all
}

func (a attributes) number(name string) int64 {
	n, _ := strconv.ParseInt(a[name], 10, 64)
	return n
}
