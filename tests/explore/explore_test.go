package explore

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/tests/support/size"
)

var deep = flag.Bool("explore.deep", false, "search further: minutes, and up to some GiB of memory")

// search is a search that must find no violation.
type search struct {
	name   string
	deep   bool
	small  bool   // complete at the small size too
	script string // script in testdata that runs first
	bounds bounds
	part   bool // too large for a complete search: visit only the nearest bounds.states
}

// nearestStates ends most searches at the small size.
const nearestStates = 3000

var searches = []search{
	{name: "3/two rounds", bounds: bounds{
		members: 3, candidates: ids(0, 1), rounds: 2, slots: 1, proposals: 2,
	}},
	{name: "3/all run", bounds: bounds{
		members: 3, candidates: ids(0, 1, 2), rounds: 1, slots: 1, proposals: 2, slow: ids(0),
	}},
	{name: "3/two slots", script: "led", bounds: bounds{
		members: 3, candidates: ids(1), rounds: 2, slots: 2, proposals: 3,
	}},
	{name: "3/crash", bounds: bounds{
		members: 3, candidates: ids(0, 1), rounds: 1, slots: 1, proposals: 1,
		slow: ids(0, 1, 2), crashers: ids(0, 1, 2), crashes: 1,
	}},
	{name: "3/crash of a voter", small: true, bounds: bounds{
		members: 3, candidates: ids(0, 1), rounds: 1, slots: 1, proposals: 2,
		slow: ids(2), crashers: ids(2), crashes: 2,
	}},
	{name: "3/loss", script: "led", bounds: bounds{
		members: 3, candidates: ids(1), rounds: 2, slots: 2, proposals: 1,
		losers: ids(2), losses: 1,
	}},
	{name: "5/delayed promise", script: "delayed_promise", bounds: bounds{
		members: 5, rounds: 2, slots: 3, proposals: 3,
		slow: ids(0), crashers: ids(0), crashes: 1, losers: ids(1), losses: 1,
	}},
	{name: "5/two lost in turn", script: "two_turns", bounds: bounds{
		members: 5, rounds: 2, slots: 3, proposals: 2, losers: ids(1, 2), losses: 2,
	}},
	{name: "change/1 to 2", script: "one_and_a_joiner", bounds: bounds{
		members: 2, joiners: 1, candidates: ids(1), rounds: 3, slots: 5, proposals: 2, changes: changes(voters(0, 1)),
		slow: ids(0), crashers: ids(0), crashes: 1,
	}},
	{name: "change/2 to 1", script: "two_led", bounds: bounds{
		members: 2, candidates: ids(1), rounds: 3, slots: 3, proposals: 2, changes: changes(voters(1)),
		crashers: ids(0), crashes: 1,
	}},
	{name: "change/3 to 2", script: "removal_proposed", bounds: bounds{
		members: 3, candidates: ids(2), rounds: 2, slots: 3, proposals: 2,
	}},
	{name: "change/3 to 4", script: "addition_unknown", bounds: bounds{
		members: 4, joiners: 1, candidates: ids(2), rounds: 2, slots: 5, proposals: 2,
	}},
	{name: "change/two in a row", script: "two_removed", bounds: bounds{
		members: 3, candidates: ids(1, 2), rounds: 4, slots: 4, proposals: 3,
	}},
	{name: "change/loss", script: "removal_and_loss", bounds: bounds{
		members: 4, candidates: ids(3), rounds: 3, slots: 4, proposals: 2, losses: 1,
	}},
	{name: "change/survivor of 2", script: "two_led", bounds: bounds{
		members: 2, survivors: ids(0, 1), rounds: 3, slots: 3, proposals: 2, losers: ids(0), losses: 1,
	}},
	{name: "change/survivor of 2, either loses its disk", deep: true, script: "two_led", bounds: bounds{
		members: 2, survivors: ids(0, 1), rounds: 3, slots: 3, proposals: 2, losers: ids(0, 1), losses: 1,
	}},
	{name: "change/survivor of 2 crashes", script: "one_of_two_lost", bounds: bounds{
		members: 2, survivors: ids(1), rounds: 4, slots: 3, proposals: 3, losses: 1, slow: ids(1), crashers: ids(1), crashes: 1,
	}},
	{name: "change/survivor has missed a third voter", script: "third_unknown", bounds: bounds{
		members: 3, joiners: 1, candidates: ids(2), survivors: ids(1), rounds: 3, slots: 6, proposals: 4, losses: 1,
	}},
	{name: "change/survivor of 2, both lose their disks", deep: true, script: "two_led", part: true, bounds: bounds{
		members: 2, candidates: ids(0, 1), survivors: ids(0, 1), rounds: 5, slots: 5, proposals: 2, losers: ids(0, 1), losses: 2,
		changes: changes(voters(0, 1)), states: 2_000_000,
	}},
	{name: "change/3 to 2, with other values", deep: true, script: "led", bounds: bounds{
		members: 3, candidates: ids(2), rounds: 2, slots: 3, proposals: 2, changes: changes(voters(0, 1)),
	}},
	{name: "change/two leaders, two changes", deep: true, script: "led", part: true, bounds: bounds{
		members: 3, candidates: ids(2), rounds: 4, slots: 4, proposals: 2, changes: changes(voters(0, 1), voters(1, 2)), states: 2_000_000,
	}},
	{name: "change/loss, and the removed member runs", deep: true, script: "removal_unknown", part: true, bounds: bounds{
		members: 4, candidates: ids(3), rounds: 3, slots: 3, proposals: 2, losers: ids(1), losses: 1, states: 2_000_000,
	}},
	{name: "5/two lost in turn, and a value", deep: true, script: "two_turns", bounds: bounds{
		members: 5, rounds: 2, slots: 4, proposals: 2, losers: ids(1, 2), losses: 2,
	}},
	{name: "5/two lost at once", deep: true, script: "two_lost", part: true, bounds: bounds{
		members: 5, rounds: 2, slots: 3, proposals: 1, losers: ids(1, 2), losses: 2, states: 2_000_000,
	}},
	{name: "3/two rounds, slow disks", deep: true, bounds: bounds{
		members: 3, candidates: ids(0, 1), rounds: 2, slots: 1, proposals: 2, slow: ids(0, 1),
	}},
	{name: "3/three rounds", deep: true, bounds: bounds{
		members: 3, candidates: ids(0, 1), rounds: 3, slots: 1, proposals: 2,
	}},
}

func changes(voters ...paxos.Members) []paxos.Members { return voters }

// begin runs the script of a search.
func begin(t *testing.T, script string, b bounds) (*world, *state) {
	t.Helper()
	w := newWorld(b)
	s := w.initial()
	if script == "" {
		return w, s
	}
	text, err := os.ReadFile(filepath.Join("testdata", script+".txt"))
	require.NoError(t, err)
	s, err = w.play(s, string(text))
	require.NoError(t, err)
	return w, s
}

func TestSearch(t *testing.T) {
	for _, tt := range searches {
		if tt.deep && !*deep {
			continue
		}
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			start := time.Now()
			if !tt.part {
				tt.bounds.states = 5_000_000
			}
			shortened := !size.Full() && !*deep && !tt.small
			if shortened {
				tt.bounds.states = nearestStates
			}
			w, s := begin(t, tt.script, tt.bounds)
			res := w.search(s)
			if v := res.violation; v != nil {
				t.Fatalf("%s\n%s", v.what, w.story(s, v))
			}
			t.Logf("%d states, %d steps tried, %d deep, %d states of members, %d messages, %v",
				res.states, res.steps, res.depth, res.locals, res.messages, time.Since(start).Round(10*time.Millisecond))
			if shortened {
				return
			}
			require.Equal(t, !tt.part, res.complete, "not all states were visited: the bounds are too wide")
			settled := func(l local) bool { return l.core.Members().At != 0 && l.core.Commit() > l.core.Members().At }
			require.Equal(t, strings.HasPrefix(tt.name, "change/"), slices.ContainsFunc(w.locals, settled), "new voters choose a value")
		})
	}
}

// Each fault breaks a rule in the environment of the core (see fault.go). The search must
// find the violation.
func TestSearchFinds(t *testing.T) {
	for _, tt := range []struct {
		name   string
		fault  fault
		script string
		bounds bounds
	}{
		{"dead votes count", deadVotesCount, "delayed_promise", bounds{
			members: 5, rounds: 2, slots: 3, proposals: 3,
			slow: ids(0), crashers: ids(0), crashes: 1, losers: ids(1), losses: 1,
		}},
		{"Accepted leaves before its sync", earlyAccepted, "", bounds{
			members: 3, candidates: ids(0, 1), rounds: 1, slots: 1, proposals: 2,
			slow: ids(2), crashers: ids(2), crashes: 1,
		}},
		{"Promise leaves before its sync", earlyPromise, "", bounds{
			members: 3, candidates: ids(0, 1), rounds: 1, slots: 1, proposals: 2,
			slow: ids(2), crashers: ids(2), crashes: 1,
		}},
		{"a lost disk is not noticed", forgetful, "", bounds{
			members: 3, candidates: ids(0, 1), rounds: 1, slots: 1, proposals: 2,
			losers: ids(2), losses: 1,
		}},
		{"both of two voters go on alone", lossIsMadeUp, "", bounds{
			members: 2, survivors: ids(0, 1), rounds: 3, slots: 1, slow: ids(0),
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.bounds.fault, tt.bounds.states = tt.fault, 400_000
			w, s := begin(t, tt.script, tt.bounds)
			res := w.search(s)
			require.NotNil(t, res.violation, "%d states, complete: %v", res.states, res.complete)
			t.Logf("%s, after %d states:\n%s", res.violation.what, res.states, w.story(s, res.violation))
			require.Regexp(t, "has two chosen values|which is not chosen|broken invariant|finds a contradiction", res.violation.what)

			// The story is a script that ends with the same violation.
			again, s := begin(t, tt.script, tt.bounds)
			_, err := again.play(s, w.story(s, res.violation))
			var wrong *wrongError
			require.ErrorAs(t, err, &wrong)
			require.Equal(t, res.violation.what, wrong.what)

			// Without the fault there is no violation. TestSearch proves it for the long
			// searches.
			if tt.script != "" || !size.Full() {
				return
			}
			tt.bounds.fault = faultless
			w, s = begin(t, tt.script, tt.bounds)
			res = w.search(s)
			require.Nil(t, res.violation)
			require.True(t, res.complete)
		})
	}
}
