package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/state/top"
	"diskv/internal/sys/input"
)

// Cluster is what an observer has seen of a plain group, or of a sharded cluster.
type Cluster struct {
	Observer string // where the observer runs, inside a sentence
	Groups   []*Group

	Masters     *Group // one of Groups; nil for a plain group
	Config      uint64 // the newest one
	Empty       bool   // that config has no group
	Differences []Difference
}

// Difference is a user or a setting on which the groups disagree.
type Difference struct{ Kind, Name string }

// Group is what an observer has seen of one group.
type Group struct {
	ID      uint64
	Name    string // inside a sentence
	Serving bool
	CanLose int
	Leader  *Member // not nil while the group serves
	Members []*Member
	// LargestList is known only to diskvctl status, and only while the group serves and is short of memory.
	LargestList *top.List

	// Its place in a sharded cluster.
	Leaving    bool
	Forfeited  bool
	Unlisted   bool   // the config lacks it
	Behind     bool   // it has not completed the newest config
	Ahead      bool   // it has completed a config that the shardmasters lack
	SetupError string // why its users and settings are unknown
}

// State is the part that a member takes in its group at present.
type State string

// The states of a member.
const (
	Leader   State = "leader"
	Follower State = "follower"
	Waiting  State = "waiting" // has its data, and waits for a majority
	CutOff   State = "cut off" // has its data, but no contact with the leader
	Behind   State = "behind"  // follows, but copies a snapshot, or lacks the slots of ten seconds ago
	Hung     State = "disk hangs"
	Lost     State = "disk lost"
	Joining  State = "joining" // catches up, and does not count yet
	New      State = "new"     // catches up in the place of a replaced machine
	Leaving  State = "leaving"
	Forming  State = "empty"   // empty or restored, it waits for its group to form
	Hidden   State = "hidden"  // its group can reach it, but the observer cannot
	Crowded  State = "crowded" // runs, but has no connection left for the observer
	Down     State = "down"
)

// Member is what an observer has seen of one member.
type Member struct {
	ID      int
	Name    string // inside a sentence
	Address string
	Dir     string // empty: unknown
	State   State
	Why     string // the reason why it gives no answer, or is not ready
	Votes   bool   // it counts toward a majority now

	// Without facts.
	Silent           bool   // the question has timed out, so the member may still run
	Refusal          string // its error reply
	Foreign          bool   // a member of another cluster has answered
	CertificateFault string // why the observer does not trust a member that it takes for Down

	Joining, Leaving, Drained bool
	New                       bool      // its machine has yet to vote for the first time
	Progress                  string    // of its copy of the data, as in "copies the log"
	LostAt                    time.Time // of a lost disk within the last day, as any member knows it

	Facts           *Facts    // nil: unknown
	Asked, Answered time.Time // by the observer's clock; zero: not measured
}

// counts reports whether the member is one of the voters.
func (m *Member) counts() bool { return !m.Joining && !m.Leaving }

// active reports whether the member leads or follows.
func (m *Member) active() bool { return m.State == Leader || m.State == Follower }

// place names the member's disk.
func (m *Member) place() string {
	if m.Dir == "" {
		return m.Address
	}
	return m.Dir + " at " + m.Address
}

// answering yields the members with facts.
func (g *Group) answering(yield func(*Member) bool) {
	for _, m := range g.Members {
		if m.Facts != nil && !yield(m) {
			return
		}
	}
}

// those returns the members that pass a test.
func (g *Group) those(passes func(*Member) bool) []*Member {
	return slices.DeleteFunc(slices.Clone(g.Members), func(m *Member) bool { return !passes(m) })
}

// having returns the members whose facts pass a test.
func (g *Group) having(passes func(*Facts) bool) []*Member {
	return g.those(func(m *Member) bool { return m.Facts != nil && passes(m.Facts) })
}

// inState returns the voters in a state.
func (g *Group) inState(s State) []*Member {
	return g.those(func(m *Member) bool { return m.counts() && m.State == s })
}

// newest returns the facts of the leader, or else those with the highest slot. It returns nil if nobody answers.
func (g *Group) newest() (newest *Facts) {
	for m := range g.answering {
		if m == g.Leader {
			return m.Facts
		}
		if newest == nil || m.Facts.Applied > newest.Applied {
			newest = m.Facts
		}
	}
	return newest
}

// ctl returns a command of diskvctl for a group that serves.
func (g *Group) ctl(format string, args ...any) string {
	return "diskvctl --addr " + input.ShellWord(g.Leader.Address) + " " + fmt.Sprintf(format, args...)
}

// subject names members of the group. It appends does for one member, and do for several.
func (g *Group) subject(members []*Member, does, do string) string {
	if len(members) == 1 {
		return members[0].Name + " " + does
	}
	return "members " + List(members, func(m *Member) string { return fmt.Sprint(m.ID) }) + " of " + g.Name + " " + do
}

// List returns "a, b and c".
func List[T any](items []T, word func(T) string) string {
	var words []string
	for _, item := range items {
		words = append(words, word(item))
	}
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

func date(t time.Time) string { return t.UTC().Format("2006-01-02 at 15:04 UTC") }
