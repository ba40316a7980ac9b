package damage

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
	"diskv/tests/support/turn"
)

var all = flag.Bool("damage.all", false, "run all cases, as make soak does")

func TestMain(m *testing.M) {
	if bubble.Real {
		_ = flag.Set("test.parallel", "4") // the cases mostly wait
	}
	bubble.SaveCPU()
	m.Run()
}

// play runs a case. In real time, a numbered turn has only that of TestTheCaseOfThisTurn.
func play(t *testing.T, body func(t *testing.T)) {
	t.Helper()
	if _, numbered := turn.Number(); numbered && bubble.Real {
		t.Skip("a numbered turn runs one case of damage in real time: set TURN=all")
	}
	bubble.Test(t, body)
}

// fewest reports whether each test runs only one variant of its case.
func fewest() bool { return !*all && !size.Full() && !bubble.Real }

// variants returns the variants of a case that run: all, or the one that the seed chooses.
func variants[T any](t *testing.T, list ...T) []T {
	t.Helper()
	if !fewest() {
		return list
	}
	chosen := seed.Of(t) % uint64(len(list))
	return list[chosen : chosen+1]
}

// The roles of the members at the time of the damage.
const (
	leader = iota
	follower
	otherFollower
	nobody
)

var roleNames = [members]string{"leader", "follower", "other"}

// harm is the damage of one member.
type harm struct {
	role   int
	file   fileKind
	damage damageKind
}

// scenario is one case.
type scenario struct {
	harms            []harm
	restart, indexed bool
	ahead            int // the role that takes a snapshot after the edits, or nobody
}

func (s scenario) String() (name string) {
	for _, h := range s.harms {
		name += fmt.Sprintf("%s-%s-%s,", roleNames[h.role], h.file.name, h.damage.name)
	}
	if s.ahead != nobody {
		name += roleNames[s.ahead] + "-ahead,"
	}
	return name + map[bool]string{false: "serving", true: "restart"}[s.restart] + map[bool]string{true: ",indexed"}[s.indexed]
}

// scenarios returns the cases in which the first member has some damage.
func scenarios(file fileKind, damage damageKind) (list []scenario) {
	for _, restart := range []bool{false, true} {
		for _, harms := range combinations(file, damage, restart) {
			list = append(list, scenario{harms, restart, false, nobody}, scenario{harms, restart, true, nobody})
			if !restart || len(harms) == members { // see crossing
				continue
			}
			for ahead := range members {
				list = append(list, scenario{harms, restart, len(list)%2 == 0, ahead})
			}
		}
	}
	return list
}

func combinations(file fileKind, damage damageKind, restart bool) (list [][]harm) {
	for _, roles := range [][2]int{{leader, follower}, {follower, leader}, {follower, otherFollower}} {
		first := harm{roles[0], file, damage}
		for _, second := range damages {
			if file == valueFile || second.name == damage.name {
				list = append(list, []harm{first, {roles[1], valueFile, second}})
			}
		}
		if file != valueFile && (!restart || !file.holdsVote) && roles[1] != leader {
			list = append(list, []harm{first, {roles[1], file, damage}})
		}
	}
	if file == valueFile {
		list = append(list, []harm{{leader, file, damage}, {follower, file, damage}, {otherFollower, file, damage}})
	}
	return list
}

func TestDamage(t *testing.T) {
	first := seed.Of(t)
	others, ofValues := variants(t, files[1:]...), variants(t, damages...)
	for f, file := range files {
		if file != valueFile && !slices.Contains(others, file) {
			continue
		}
		t.Run(file.name, func(t *testing.T) {
			t.Parallel()
			for d, damage := range damages {
				if file == valueFile && !slices.ContainsFunc(ofValues, func(k damageKind) bool { return k.name == damage.name }) {
					continue
				}
				list := scenarios(file, damage)
				if !*all {
					list = sample(list, first, f, d)
				}
				for _, s := range list {
					t.Run(s.String(), func(t *testing.T) {
						t.Parallel()
						play(t, s.run)
					})
				}
			}
		})
	}
}

// sample draws one case for each damage of a value file, and one for each other kind of file. f and d index files and damages.
func sample(list []scenario, seed uint64, f, d int) []scenario {
	if files[f] != valueFile && uint64(d) != (seed+uint64(f))%uint64(len(damages)) {
		return nil
	}
	drawn := rand.New(rand.NewPCG(seed, uint64(f<<8|d))).IntN(len(list))
	return list[drawn : drawn+1]
}

// targets returns the document whose value each harm hits. Those of three members lie in different files. Two members lose
// the same values if their damage is wide, and the one that the third has edited.
func (s scenario) targets() []int {
	if len(s.harms) == members || s.harms[0].damage.local && s.harms[1].damage.local {
		return []int{20, 60, 100}[:len(s.harms)]
	}
	return []int{20, 20}
}

func (s scenario) run(t *testing.T) {
	t.Helper()
	g := startGroup(t, s.indexed)
	targets, at := s.targets(), g.Leader()
	if s.restart { // the replay needs these values
		g.edit(targets...)
		if s.ahead != nobody {
			g.Save((at + s.ahead) % members)
		}
		g.write("SET", "last", "its record has the commit index of the edits")
		g.AwaitEven()
		g.stopAll()
	}
	for i, h := range s.harms {
		member := (at + h.role) % members
		path, offset := h.file.locate(t, g.Options[member].Dir, markOf(targets[i]))
		h.damage.apply(t, g.disks[member], path, offset)
	}
	if s.restart {
		g.runAll()
	}
	g.edit(targets...)
	for n := 0; n < documents; n += 5 {
		g.edit(n)
	}
	g.requireRecovery()

	g.stopAll()
	g.runAll()
	g.edit(targets...)
	g.requireRecovery()
	for role := range members {
		if !s.mayLoseDisk(role) {
			require.Equal(t, "0", g.epoch((at+role)%members), "the %s has given up its disk", roleNames[role])
		}
	}
}

// mayLoseDisk reports whether a member starts with damage in a file that holds its vote.
func (s scenario) mayLoseDisk(role int) bool {
	return s.restart && s.harms[0].role == role && s.harms[0].file.holdsVote
}
