package replica

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/internal/wire"
	"diskv/paxos"
	"diskv/replica/internal/sender"
)

// originMachine is a testMachine with origins. Its images carry them as keys.
type originMachine struct {
	*testMachine
	table origin.Table
	run   origin.Run
}

func withOrigins(m *testMachine) *originMachine {
	n := &originMachine{testMachine: m}
	for i := 0; m.items[originKey(i)].value != ""; i++ {
		record, _ := hex.DecodeString(m.items[originKey(i)].value)
		n.table.Read(wire.NewReader(record), m.slot)
		delete(m.items, originKey(i))
	}
	return n
}

func originKey(i int) string { return fmt.Sprint("origin:", i) }

func (m *originMachine) Origins() *origin.Table { return &m.table }

func (m *originMachine) Apply(dst, command []byte) []byte {
	h, body, headed := origin.Cut(command)
	if h.Step.IsFirst() {
		m.run.Begin(&m.table, h, origin.TermsOf(command))
	}
	switch {
	case h.Step != 0:
		return m.run.Apply(dst, m.slot, h, body, m.testMachine.Apply)
	case headed:
		return m.table.Apply(dst, m.slot, h, body, m.testMachine.Apply)
	}
	return m.testMachine.Apply(dst, command)
}

func (m *originMachine) Marked(command []byte, _ *origin.Terms, _ bool) []byte { return command }

func (m *originMachine) Image() Image {
	image, n := m.testMachine.Image().(testImage), 0
	add := func(record []byte) {
		image.items[originKey(n)] = testItem{value: hex.EncodeToString(record)}
		n++
	}
	for member := range m.table {
		if m.table[member].ID != 0 {
			add(m.table.Append(nil, member))
		}
		for part := range m.table.Parts(member) {
			add(m.table.AppendPart(nil, member, part))
		}
	}
	return image
}

func (m *member) unfinished() int64 { return m.r.machine.origins().Unfinished() }

const testPiece = 16

var largeValue = strings.Repeat("0123456789", 100)

// uploading returns a group whose members send commands above 64 bytes in pieces.
func uploading(t *testing.T, size int, opts Options) *rig {
	t.Helper()
	opts.PieceBytes = testPiece
	g := newRig(t, size, opts)
	g.numbering = true
	g.startAll()
	g.run(3 * time.Second)
	require.Equal(t, release.Current, g.leader().r.Level())
	return g
}

// submit passes a run to m. The token of each command is its key.
func (m *member) submit(commands ...string) {
	run := &Run{Allow: new(Allowance)}
	for _, c := range commands {
		run.Steps = append(run.Steps, Step{Token: strings.Fields(c)[1], Command: []byte(c)})
	}
	m.r.SubmitRun(run, run)
	m.carryOut()
}

// until lets the group work, message by message, until a condition holds. No time passes.
func (g *rig) until(condition func() bool) {
	g.t.Helper()
	for steps := 0; !condition(); steps++ {
		require.Less(g.t, steps, 100_000, "the condition never holds")
		if len(g.network) > 0 {
			e := g.network[0]
			g.network = g.network[1:]
			g.deliver(e)
			continue
		}
		for _, m := range g.members {
			if m.r != nil && !m.sync() && !m.work() {
				m.carryOut()
			}
		}
	}
}

// halfway submits a large command at m, and stops when some of its pieces are applied there.
func (g *rig) halfway(m *member) {
	g.t.Helper()
	m.submit("set large " + largeValue)
	g.until(func() bool { return m.unfinished() >= 400 })
	require.Zero(g.t, m.outcome("large"))
}

// requireExecutions checks the large value and the number of commands on all members.
func (g *rig) requireExecutions(value string, commands int) {
	g.t.Helper()
	g.requireConverged()
	for _, m := range g.members {
		require.Equal(g.t, value, m.machine().items["large"].value)
		require.Equal(g.t, commands, m.machine().commands)
		require.Zero(g.t, m.unfinished())
		require.Zero(g.t, m.r.sender.Bytes())
	}
}

func TestSmallCommandsPassBetweenPieces(t *testing.T) {
	for name, sender := range map[string]func() *member{
		"single":   func() *member { return uploading(t, 1, Options{}).leader() },
		"leader":   func() *member { return uploading(t, 3, Options{}).leader() },
		"follower": func() *member { return uploading(t, 3, Options{}).followers()[0] },
	} {
		m := sender()
		m.submit("set large " + largeValue)
		m.rig.until(func() bool { return m.unfinished() > 0 })
		m.submit("set small 3")
		m.rig.run(time.Second)
		for key, position := range map[string]string{"small": "1", "large": "2"} {
			require.Equal(t, position, string(m.replies[key].Data), "%s at the %s", key, name)
		}
		m.rig.requireExecutions(largeValue, 2)
		for _, rec := range m.log {
			require.Less(t, len(rec.Payload), len(largeValue)/2, name)
		}
	}
}

func TestAnUploadOutlivesItsLeader(t *testing.T) {
	for _, arrived := range []int64{1, 400, int64(len("set large " + largeValue))} {
		g := uploading(t, 3, Options{})
		lead, sender := g.leader(), g.followers()[0]
		sender.submit("set large " + largeValue)
		g.until(func() bool { return lead.unfinished() >= arrived })
		lead.crash()
		g.run(3 * time.Second)
		require.Equal(t, Done, sender.outcome("large"))
		lead.start()
		g.requireExecutions(largeValue, 1)
	}
}

func TestPiecesVanishWithTheirSender(t *testing.T) {
	for _, leads := range []bool{false, true} {
		g := uploading(t, 3, Options{})
		sender, witness := g.followers()[0], g.followers()[1]
		if leads {
			sender = g.leader()
		}
		g.halfway(sender)
		sender.crash()
		g.run(DefaultRequestTimeout / 2)
		require.Positive(t, witness.unfinished())
		g.run(DefaultRequestTimeout)
		require.Zero(t, witness.unfinished())
		sender.start()
		g.requireExecutions("", 0)
	}
}

func TestARestartedSingleNodeDropsItsPieces(t *testing.T) {
	g := uploading(t, 1, Options{})
	m := g.leader()
	g.halfway(m)
	m.crash()
	m.start()
	g.run(2 * DefaultRequestTimeout)
	g.requireExecutions("", 0)
}

func TestASenderRepeatsAnUploadThatTheLeaderHasDropped(t *testing.T) {
	g := uploading(t, 3, Options{})
	sender := g.followers()[0]
	g.halfway(sender)
	g.filter = func(e paxos.Envelope) bool {
		_, requests := e.Message.(paxos.Requests)
		return !requests
	}
	g.run(DefaultRequestTimeout * 3 / 2)
	require.Zero(t, sender.unfinished())
	g.filter = nil
	g.run(time.Second)
	require.Equal(t, "1", string(sender.replies["large"].Data))
	g.requireExecutions(largeValue, 1)
}

func TestALargeCommandGoesAlone(t *testing.T) {
	g := uploading(t, 3, Options{})
	sender := g.followers()[0]
	sender.submit("set before 1", "set large "+largeValue, "set behind 1")
	g.run(time.Second)
	require.Equal(t, []Outcome{Done, Deferred, Deferred}, []Outcome{sender.outcome("before"), sender.outcome("large"), sender.outcome("behind")})
	clear(sender.replies)
	sender.submit("set large "+largeValue, "set behind 1")
	g.run(time.Second)
	require.Equal(t, []Outcome{Done, Deferred}, []Outcome{sender.outcome("large"), sender.outcome("behind")})
	g.requireExecutions(largeValue, 2)
}

func TestASenderWithoutALeaderGivesUp(t *testing.T) {
	g := uploading(t, 3, Options{})
	sender := g.followers()[0]
	g.halfway(sender)
	g.isolate(sender)
	g.run(3 * DefaultRequestTimeout)
	require.Contains(t, []Outcome{NoLeader, NotLeader}, sender.outcome("large"))
	g.heal()
	g.run(2 * time.Second)
	g.requireExecutions("", 0)

	delete(sender.replies, "large")
	sender.submit("set large " + largeValue)
	g.requireExecutions(largeValue, 1)
}

func TestASnapshotCarriesUnfinishedPieces(t *testing.T) {
	g := uploading(t, 3, Options{SnapshotMinBytes: 1})
	sender, other := g.followers()[0], g.followers()[1]
	other.crash()
	g.halfway(sender)
	g.filter = func(e paxos.Envelope) bool {
		_, requests := e.Message.(paxos.Requests)
		return !requests
	}
	for i := range 20 {
		g.set(fmt.Sprint("set filler", i, " ", i))
		g.run(20 * time.Millisecond)
	}
	other.loseDisk()
	other.start()
	g.run(2 * time.Second)
	require.NotEmpty(t, other.snapshots)
	require.Positive(t, other.unfinished())
	g.filter = nil
	g.requireExecutions(largeValue, 21)
}

func TestUploadsTakeTurnsWithinAShareOfTheMemory(t *testing.T) {
	g := uploading(t, 3, Options{})
	for _, m := range g.members {
		m.r.SetResources(Resources{MemoryLimit: 1500 * sender.UploadShare * 2})
	}
	g.run(3 * time.Second)
	lead := g.leader()
	g.filter = func(paxos.Envelope) bool {
		require.LessOrEqual(t, lead.unfinished(), int64(1500))
		return true
	}
	for i, m := range g.members {
		m.submit(fmt.Sprint("set ", i, " ", largeValue))
	}
	g.requireExecutions("", 3)
}

// fullDispatcher refuses all uploads.
type fullDispatcher struct{ Dispatcher }

func (fullDispatcher) Holds() bool               { return false }
func (fullDispatcher) Waiting() (some, due bool) { return false, false }
func (fullDispatcher) ScreenUpload() []byte      { return []byte("-full") }

func TestALeaderRefusesAnUploadInItsMiddle(t *testing.T) {
	g := uploading(t, 3, Options{})
	sender := g.followers()[0]
	g.halfway(sender)
	g.leader().r.SetDispatcher(fullDispatcher{})
	g.run(time.Second)
	require.Equal(t, "-full", string(sender.replies["large"].Data))
	g.requireExecutions("", 0)
}

// The refund of a popped element holds its only copy.
func TestALeaderRefusesNoUploadThatMustNotGetLost(t *testing.T) {
	g := uploading(t, 3, Options{})
	sender := g.followers()[0]
	g.leader().r.SetDispatcher(fullDispatcher{})
	sender.r.SubmitForGood("large", []byte("set large "+largeValue))
	sender.submit("set other " + largeValue)
	g.requireExecutions(largeValue, 1)
	require.Equal(t, "-full", string(sender.replies["other"].Data))
}
