package powercut

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// layout is a way to run diskv.
type layout struct {
	members      int
	valuesOnDisk bool
}

var layouts = []layout{{1, false}, {3, true}, {1, true}, {3, false}}

func (l layout) String() string {
	name := "single"
	if l.members > 1 {
		name = fmt.Sprint("group", l.members)
	}
	if l.valuesOnDisk {
		name += "-values"
	}
	return name
}

// maxRounds limits the life of a drive, whose written blocks stay in memory.
const maxRounds = 12

// script is the plan of one series.
type script struct {
	layout
	seed   uint64
	rounds []Scenario
}

// plan divides some rounds among the layouts. It deals the scenarios like cards, so that even a short run has each.
func plan(rounds int, scenarios []Scenario, random *rand.Rand) (scripts []script) {
	length := min((rounds+len(layouts)-1)/len(layouts), maxRounds)
	decks := map[int][]Scenario{} // by the number of members
	for i := 0; rounds > 0; i++ {
		s := script{layout: layouts[i%len(layouts)], seed: random.Uint64()}
		suitable := slices.DeleteFunc(slices.Clone(scenarios), func(c Scenario) bool { return c.needsGroup && s.members == 1 })
		if len(suitable) == 0 {
			continue
		}
		for range min(length, rounds) {
			if len(decks[s.members]) == 0 {
				decks[s.members] = shuffled(random, suitable)
			}
			s.rounds = append(s.rounds, decks[s.members][0])
			decks[s.members] = decks[s.members][1:]
		}
		rounds -= len(s.rounds)
		scripts = append(scripts, s)
	}
	return scripts
}

func shuffled[T any](random *rand.Rand, list []T) []T {
	list = slices.Clone(list)
	random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func pick[T any](random *rand.Rand, choices []T) T { return choices[random.IntN(len(choices))] }
