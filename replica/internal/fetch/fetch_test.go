package fetch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/paxos"
	"diskv/replica/internal/fakecold"
)

// rig is member 0 of three at slot 10. The test runs its jobs.
type rig struct {
	*Fetcher
	m    *fakecold.Machine
	jobs []cold.Job
	sent []paxos.Message
}

func newRig() *rig {
	g := &rig{m: fakecold.New()}
	g.Fetcher = New(Outbox{
		Run:  func(j cold.Job) { g.jobs = append(g.jobs, j) },
		Send: func(_ paxos.ReplicaID, m paxos.Message) { g.sent = append(g.sent, m) },
		Warn: func(string, ...any) {},
	})
	g.Facts = Facts{Applied: 10, Peers: paxos.Only(1).With(2), Patience: time.Second}
	g.Use(g.m)
	return g
}

func (g *rig) work() {
	for len(g.jobs) > 0 {
		j := g.jobs[0]
		g.jobs = g.jobs[1:]
		j.Work()
		g.Done(j)
	}
}

// portion returns a new value that costs a Portion.
func (g *rig) portion(key string) []*cold.Fetch {
	g.m.Put(key, strings.Repeat("v", Portion-loadBytes))
	return []*cold.Fetch{g.m.Fetch(key)}
}

func TestClaimsShareOneRead(t *testing.T) {
	g := newRig()
	g.m.Put("k", "value")
	var gone, a, b Claim
	g.Add(&gone, g.m.Fetch("k"))
	g.Release(&gone)
	g.Now = time.Minute
	g.Add(&a, g.m.Fetch("k"), g.m.Fetch("k"))
	g.Add(&b, g.m.Fetch("k"))
	require.Len(t, g.jobs, 1)
	require.False(t, a.Ready())
	require.Equal(t, time.Minute, g.LongestWait())

	g.work()
	require.True(t, a.Ready() && b.Ready())
	require.Zero(t, g.LongestWait())
	g.Release(&a)
	require.Len(t, g.m.Pinned, 1)
	g.Release(&b)
	require.Empty(t, g.m.Pinned)
	require.Empty(t, g.loads)
}

func TestQueuedClaimsShareAWindow(t *testing.T) {
	const fit = Window / Portion
	g, claims := newRig(), make([]Claim, fit+2)
	for i := range claims {
		g.Queue(&claims[i], g.portion(fmt.Sprint(i)))
	}
	g.work()
	require.Len(t, g.m.Pinned, fit+1)

	for i := range fit + 1 {
		g.Queue(&claims[i], g.portion(fmt.Sprint("more", i)))
	}
	for released := 0; released < len(claims); {
		g.work()
		require.LessOrEqual(t, len(g.m.Pinned), fit+2)
		before := released
		for i := range claims {
			if c := &claims[i]; c.Ready() && c.Bytes() > 0 {
				g.Release(c)
				released++
			}
		}
		require.Greater(t, released, before, "claims that all want more must not wait for each other")
	}
	require.Zero(t, g.queuedBytes)
}

func TestOneLargeClaimLeavesTheWindowToOthers(t *testing.T) {
	g := newRig()
	var large, small Claim
	for i := range 2 * Window / Portion {
		g.Queue(&large, g.portion(fmt.Sprint(i)))
		g.work()
	}
	g.Queue(&small, g.portion("small"))
	g.work()
	require.True(t, small.Ready())
}

func TestReadOfAnEarlierMachineIsDropped(t *testing.T) {
	g, next := newRig(), fakecold.New()
	g.m.Put("k", "value")
	var c Claim
	g.Add(&c, g.m.Fetch("k"))
	g.Use(next)
	g.work()
	require.Empty(t, next.Pinned)
}

func TestRepair(t *testing.T) {
	var (
		sound   = paxos.ValueReply{Value: []byte("value")}
		wrong   = paxos.ValueReply{Value: []byte("other")}
		damaged = paxos.ValueReply{Damaged: true}
		ahead   = paxos.ValueReply{Applied: 11}
		level   = paxos.ValueReply{Applied: 10}
	)
	for name, tt := range map[string]struct {
		replies []paxos.ValueReply
		waits   bool
		failure *Failure
	}{
		"first":   {replies: []paxos.ValueReply{sound}},
		"second":  {replies: []paxos.ValueReply{ahead, sound}},
		"wrong":   {replies: []paxos.ValueReply{wrong, sound}},
		"lost":    {replies: []paxos.ValueReply{damaged, wrong}, failure: &Failure{Lost: true}},
		"changed": {replies: []paxos.ValueReply{damaged, ahead}, failure: &Failure{Newer: 11}},
		"silent":  {replies: []paxos.ValueReply{damaged}, waits: true, failure: &Failure{}},
		"lagging": {replies: []paxos.ValueReply{level, level}, waits: true, failure: &Failure{}},
	} {
		t.Run(name, func(t *testing.T) {
			g := newRig()
			file, v := g.m.Put("k", "value"), g.m.Fetch("k")
			file.Rot()
			var c Claim
			g.Add(&c, v)
			g.work()
			require.Len(t, g.sent, 2)
			for i, reply := range tt.replies {
				reply.ValueRequest = g.sent[i].(paxos.ValueRequest)
				g.OnReply(paxos.ReplicaID(i+1), reply)
			}
			g.work()
			require.Equal(t, tt.waits, !c.Ready())
			g.Now += g.Patience
			g.Tick()
			require.True(t, c.Ready())

			if tt.failure == nil {
				require.Equal(t, "value", g.m.Pinned[v.Ref])
				require.Equal(t, "value", string(file.Bytes))
				require.EqualValues(t, 1, g.Repaired)
				return
			}
			failure, _ := c.Failure(v.Ref)
			require.ErrorIs(t, failure.Err, cold.ErrChecksum)
			failure.Err = nil
			require.Equal(t, *tt.failure, failure)
			require.Equal(t, failure.Lost, g.IsLost(v.Ref))
			require.Empty(t, g.m.Pinned)
		})
	}
}

func TestRepairFromOwnMemory(t *testing.T) {
	for _, readOnly := range []bool{false, true} {
		g := newRig()
		file, v := g.m.Put("k", "value"), g.m.Fetch("k")
		file.Rot()
		file.ReadOnly = readOnly
		g.m.Pinned[v.Ref] = "value"
		var c Claim
		g.Add(&c, v)
		g.work()
		require.True(t, c.Ready() && !c.Failed())
		require.Empty(t, g.sent)
		require.Equal(t, !readOnly, string(file.Bytes) == "value")
	}
}

func TestRescueOutlivesTheMachine(t *testing.T) {
	for _, value := range [][]byte{[]byte("value"), nil} {
		g := newRig()
		g.m.Put("k", "value").Rot()
		var delivered [][]byte
		g.Rescue(g.m.Fetch("k"), func(v []byte) { delivered = append(delivered, v) })
		g.work()
		g.Use(nil)
		for id := range g.Peers.All() {
			g.OnReply(id, paxos.ValueReply{ValueRequest: g.sent[0].(paxos.ValueRequest), Applied: 10, Value: value})
		}
		g.work()
		require.Equal(t, [][]byte{value}, delivered)
	}
}

func TestAnswersToPeers(t *testing.T) {
	g := newRig()
	file := g.m.Put("k", "value")
	request := paxos.ValueRequest(g.m.Fetch("k").Name)
	ask := func() paxos.Message {
		g.OnRequest(1, request)
		g.work()
		return g.sent[len(g.sent)-1]
	}
	require.Equal(t, paxos.ValueReply{ValueRequest: request, Applied: 10, Value: []byte("value")}, ask())
	file.Rot()
	require.Equal(t, paxos.ValueReply{ValueRequest: request, Applied: 10, Damaged: true}, ask())
	g.m.Change("k")
	require.Equal(t, paxos.ValueReply{ValueRequest: request, Applied: 10}, ask())

	large := paxos.ValueRequest(g.portion("large")[0].Name)
	for range 100 {
		g.OnRequest(1, large)
	}
	require.Len(t, g.jobs, Window/Portion)
	g.OnRequest(2, large)
	require.Len(t, g.jobs, Window/Portion+1, "two peers that repair themselves do not wait for each other")
}

func TestWindowSlidesOverTheLog(t *testing.T) {
	const slots, commands = 2, 12
	g, log := newRig(), map[paxos.Slot][][]byte{}
	for i := range slots * commands {
		s := paxos.Slot(1 + i/commands)
		g.portion(fmt.Sprint(i))
		log[s] = append(log[s], fmt.Appendf(nil, "add %d", i))
	}
	var a Ahead
	advance := func(i int) {
		a.Advance(g.Fetcher, Position{paxos.Slot(1 + i/commands), i % commands}, slots, func(s paxos.Slot) [][]byte { return log[s] })
	}
	advance(0)
	require.True(t, a.Loads(1))
	for i := range slots * commands {
		g.work()
		require.False(t, a.Loads(slots))
		require.Contains(t, g.m.Pinned, g.m.Fetch(fmt.Sprint(i)).Ref)
		require.LessOrEqual(t, len(g.m.Pinned), Window/Portion)
		advance(i + 1)
	}
	require.Empty(t, g.m.Pinned)
}
