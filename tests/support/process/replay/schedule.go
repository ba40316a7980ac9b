package replay

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Fault is one fault of a schedule. A planned fault has no members yet, because the run
// selects them from the healthy ones. A recorded fault has them, and a replay uses the same
// members.
type Fault struct {
	N       int           `json:"n"`
	Kind    string        `json:"kind"`
	After   time.Duration `json:"after"`             // since the start of the previous fault, in nanoseconds
	Lasts   time.Duration `json:"lasts"`             // in nanoseconds, without the recovery
	Group   int           `json:"group"`             // index of the group; a cluster has its shardmasters at 0
	Count   int           `json:"count"`             // number of members
	Leader  bool          `json:"leader"`            // include the leader
	Seed    uint64        `json:"seed"`              // for all other random choices
	Members []int         `json:"members,omitempty"` // the selected members
}

// Record is an injected fault. Each line of a saved schedule is a Record in JSON.
type Record struct {
	Fault
	From    time.Duration `json:"from"`           // since the start of the run, in nanoseconds
	Healed  time.Duration `json:"healed"`         // end of the injection
	To      time.Duration `json:"to"`             // recovery of the members; 0 if they did not recover
	Details []string      `json:"text,omitempty"` // description of the actions
}

// fits reports whether a group of the given size can have the fault.
func (f *Fault) fits(members int) bool {
	for i, m := range f.Members {
		if m < 0 || m >= members || slices.Contains(f.Members[:i], m) {
			return false
		}
	}
	return (f.Members == nil || len(f.Members) == f.Count) && f.Count > 0 && (f.Count <= minority(members) || f.Count == members)
}

// minority returns the maximum number of faulty members in a group.
func minority(members int) int { return (members - 1) / 2 }

// plan returns the faults of a run. They depend only on its arguments.
func (s Scenario) plan(members int, d time.Duration, seed uint64) []Fault {
	random := rand.New(rand.NewPCG(seed, 0xc4a54))
	var (
		plan  []Fault
		round []string
		at    time.Duration
	)
	for len(s.kinds) > 0 {
		if len(round) == 0 {
			round = append(round, s.kinds...)
			random.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
		}
		f := Fault{N: len(plan) + 1, Kind: round[0], After: between(random, s.gap/2, s.gap*3/2)}
		round = round[1:]
		if at += f.After; at >= d {
			break
		}
		k := Kinds[f.Kind]
		f.Lasts = between(random, k.least, k.most)
		f.Count = 1 + random.IntN(max(1, min(k.members, minority(members))))
		switch {
		case k.members == everyone:
			f.Count = members
		case f.Kind == "swapped":
			f.Count = min(k.members, minority(members))
		}
		f.Leader = random.IntN(2) == 0
		f.Seed = random.Uint64()
		if s.groups > 0 {
			f.Group = random.IntN(s.groups + 1)
		}
		plan = append(plan, f)
	}
	return plan
}

// between returns a random duration of at least low and less than high, in whole
// milliseconds.
func between(random *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(random.Int64N(max(1, int64((high-low)/time.Millisecond))))*time.Millisecond
}
