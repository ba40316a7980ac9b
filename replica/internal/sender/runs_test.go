package sender

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/origin"
	"diskv/paxos"
)

// submitRun adds a run whose commands are their own tokens.
func (g *rig) submitRun(commands ...string) {
	var tokens []any
	var encoded [][]byte
	for _, c := range commands {
		tokens = append(tokens, c)
		encoded = append(encoded, []byte(c))
	}
	g.Add(Command{Token: tokens[0], Steps: tokens, Bytes: origin.NewBundle(new(origin.Terms), encoded), Since: g.Now})
}

// relaySteps is relay, with a request for each step.
func (g *rig) relaySteps() (steps []paxos.Request) {
	for _, q := range g.relay() {
		b, n := origin.ReadBundle(q.Command)
		if n == 0 {
			steps = append(steps, q)
			continue
		}
		for entry := range b.Entries() {
			steps = append(steps, paxos.Request{Command: entry})
		}
	}
	return steps
}

// requireReplies checks that each of the first commands has got itself as its only reply, and that each of the others was sent back.
func (g *rig) requireReplies(t *testing.T, executed int, commands ...string) {
	t.Helper()
	for i, c := range commands {
		require.Equal(t, []Outcome{Done}, g.outcomes(c), c)
		if i < executed {
			require.Equal(t, c, string(g.results[c][0].Reply))
		} else {
			require.Equal(t, origin.SentBack, string(g.results[c][0].Reply))
		}
	}
	require.True(t, g.Idle())
	require.Zero(t, g.Bytes())
}

func TestRunRunsOnceAlthoughTwoLeadersGetIt(t *testing.T) {
	g := newRig()
	g.submitRun("a", "b", "c")
	g.submitRun("d")
	first := g.relaySteps()
	g.Ballot.Round++
	g.choose(slices.Concat(first[3:], first[:3], g.relaySteps(), first))
	require.Equal(t, []string{"a", "b", "c", "d"}, g.executed)
	g.requireReplies(t, 4, "a", "b", "c", "d")
}

func TestRestOfARunIsSentBack(t *testing.T) {
	g := newRig()
	g.submitRun("a", origin.SentBack, "c")
	g.choose(g.relaySteps())
	g.requireReplies(t, 1, "a", origin.SentBack, "c")
}

func TestSnapshotTellsThePrefixOfARun(t *testing.T) {
	for applied := range 3 {
		g := newRig()
		g.submitRun("a", "b", origin.SentBack, "d")
		steps := g.relaySteps()
		g.choose(steps[:applied]) // the snapshot replaces the state in the middle of the slot
		for _, q := range steps[applied:] {
			g.execute(q.Command)
		}
		g.Installed(&g.Facts)
		g.requireReplies(t, 2, "a", "b", origin.SentBack, "d")
	}
}

func TestReplacedStateAnswersNoStepTwice(t *testing.T) {
	g := newRig()
	g.submitRun("a", "b", "c")
	steps, older := g.relaySteps(), g.Origins.Image()
	g.choose(steps[:2])
	*g.Origins = older
	g.Installed(&g.Facts)
	g.choose(steps)
	g.requireReplies(t, 3, "a", "b", "c")
}

func TestRunThatIsGivenUpKeepsItsReplies(t *testing.T) {
	g := newRig()
	g.submitRun("a", "b", "c")
	steps := g.relaySteps()
	g.choose(steps[:1])
	g.GiveUpNumbered(1)
	g.choose(steps[1:])
	require.Equal(t, []Outcome{Done, Unknown, Unknown}, slices.Concat(g.outcomes("a"), g.outcomes("b"), g.outcomes("c")))
	require.True(t, g.Idle())
	require.Zero(t, g.Bytes())
}
