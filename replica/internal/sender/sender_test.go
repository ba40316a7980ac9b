package sender

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/origin"
	"diskv/paxos"
)

// rig is a sender with a leader that chooses each command at once. A command's reply is the command.
type rig struct {
	Sender
	Facts
	results  map[any][]Result
	executed []string
	run      origin.Run
}

func newRig() *rig {
	g := &rig{Ballot: paxos.Ballot{Round: 1}, HasLeader: true, Origins: new(origin.Table), results: map[any][]Result{}}
	g.Sender = New(Config{Member: 1, PieceBytes: 4, ProbeInterval: time.Second, Rand: rand.New(rand.NewPCG(1, 2)), Clients: g})
	g.choose(g.relay()) // the registration
	return g
}

func (g *rig) Answer(token any, r Result) { g.results[token] = append(g.results[token], r) }

func (g *rig) outcomes(token any) (all []Outcome) {
	for _, r := range g.results[token] {
		all = append(all, r.Outcome)
	}
	return all
}

func (g *rig) relay() (all []paxos.Request) {
	g.Register(&g.Facts)
	for _, m := range g.Relay(nil, &g.Facts, 0) {
		all = append(all, m.List...)
	}
	return all
}

// execute gives a command its slot, without the sender's knowledge.
func (g *rig) execute(command []byte) (reply []byte) {
	g.Facts.Applied++
	h, body, _ := origin.Cut(command)
	apply := g.Origins.Apply
	if h.Step.IsFirst() {
		g.run.Begin(g.Origins, h, origin.Terms{})
	}
	if h.Step != 0 {
		apply = g.run.Apply
	}
	return apply(nil, uint64(g.Facts.Applied), h, body, func(dst, command []byte) []byte {
		g.executed = append(g.executed, string(command))
		return append(dst, command...)
	})
}

func (g *rig) choose(requests []paxos.Request) {
	for _, q := range requests {
		reply := g.execute(q.Command)
		h, _, _ := origin.Cut(q.Command)
		g.Sender.Applied(g.Now, g.Facts.Applied, h, reply)
	}
}

func (g *rig) submit(command string) {
	g.Add(Command{Token: command, Bytes: []byte(command), Since: g.Now})
}

func TestCommandRunsOnceAlthoughTwoLeadersGetIt(t *testing.T) {
	g := newRig()
	g.submit("a")
	first := g.relay()
	require.Empty(t, g.relay(), "a round carries it once")
	g.Ballot.Round++
	second := g.relay()
	require.Equal(t, first, second)
	g.choose(slices.Concat(first, second))
	require.Equal(t, []string{"a"}, g.executed)
	require.Equal(t, []Result{{Done, []byte("a"), 2}}, g.results["a"])
	require.True(t, g.Idle())
	require.Zero(t, g.Bytes())
}

func TestOnlyAnUnsentCommandEndsAsNotExecuted(t *testing.T) {
	g := newRig()
	g.submit("sent")
	g.relay()
	g.submit("unsent")
	g.RefuseUnsent(&g.Facts, 1, NoLeader)
	g.GiveUpNumbered(1)
	require.Equal(t, []Outcome{NoLeader}, g.outcomes("unsent"))
	require.Equal(t, []Outcome{Unknown}, g.outcomes("sent"))

	g.Ballot.Round++
	g.submit("next")
	g.choose(g.relay())
	require.Equal(t, []string{"next"}, g.executed, "a void has used the number")
}

func TestSnapshotHasTheRepliesOfItsSlots(t *testing.T) {
	g := newRig()
	g.submit("a")
	g.execute(g.relay()[0].Command)
	g.Installed(&g.Facts)
	require.Equal(t, []Result{{Done, []byte("a"), 2}}, g.results["a"])
}

func TestSentWaitEndsOnlyBehindItsFence(t *testing.T) {
	g := newRig()
	g.Await(g.NewWait(g.Now, "pop", []byte("pop"), 0))
	wait := g.relay()[0]
	g.Ballot.Round++
	fence := g.relay()
	require.Empty(t, g.outcomes("pop"), "the old leader's attempt may still be chosen")
	g.choose(fence)
	require.Equal(t, []Outcome{NotLeader}, g.outcomes("pop"))
	g.execute(origin.Head{Kind: origin.Attempt, Origin: g.id, Number: wait.Wait, Seen: wait.Fence}.Append(nil, wait.Command))
	require.Empty(t, g.executed)
}

func TestSmallCommandPassesALargeOne(t *testing.T) {
	g, large := newRig(), strings.Repeat("large", 10)
	g.AddLarge(Command{Token: large, Bytes: []byte(large)})
	g.submit("small")
	for range 10 {
		requests := g.relay()
		require.LessOrEqual(t, len(requests), WindowPieces)
		g.choose(requests)
	}
	require.Equal(t, []string{"small", large}, g.executed)
	require.Equal(t, []Outcome{Done}, g.outcomes(large))
}

func TestFullMessageEndsBetweenPipelines(t *testing.T) {
	g := newRig()
	for i := range 4 {
		g.Add(Command{Bytes: make([]byte, requestsBytes), Follows: i%2 == 1})
	}
	g.Register(&g.Facts)
	messages := g.Relay(nil, &g.Facts, 0)
	require.Len(t, messages, 2)
	require.Len(t, messages[0].List, 2)
	require.Equal(t, messages[0].Seq+1, messages[1].Seq)
}
