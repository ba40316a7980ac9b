package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// viewingMachine begins a long read for the query "long".
type viewingMachine struct {
	StateMachine
	open int // long reads
}

func (m *viewingMachine) QueryOn(terms QueryTerms, dst []byte, now int64, query []byte) ([]byte, LongRead, bool) {
	if terms.Long && string(query) == "long" {
		m.open++
		return dst, m, true
	}
	reply, ok := m.Query(dst, now, query)
	return reply, nil, ok
}

func (m *viewingMachine) Parts(func([]byte) bool) {}
func (m *viewingMachine) Close()                  { m.open-- }

func TestLongReadDefersLaterQueriesAndWaitsForRoom(t *testing.T) {
	g := formed(t, 1, Options{})
	m, shared := g.leader(), &Allowance{Bytes: 100}
	machine := &viewingMachine{StateMachine: m.r.Machine()}
	m.r.machine = resolve(machine)
	first := &Allowance{Bytes: 4 * LongReadBytes, Shared: shared, Long: true}
	second := &Allowance{Bytes: 4 * LongReadBytes, Shared: shared, Long: true}
	m.r.ReadWithin("before", []byte("get a"), first)
	m.r.ReadWithin("first", []byte("long"), first)
	m.r.ReadWithin("after", []byte("get a"), first)
	m.r.ReadWithin("second", []byte("long"), second)
	m.carryOut()
	g.settle()
	require.Equal(t, []Outcome{Done, Done, Deferred, 0}, []Outcome{m.outcome("before"), m.outcome("first"), m.outcome("after"), m.outcome("second")})
	require.Nil(t, m.replies["first"].Data)
	require.NotNil(t, first.Begun)
	require.Equal(t, 1, machine.open, "a read that waits for room holds no view")

	shared.Bytes = 1
	m.carryOut()
	require.Equal(t, Done, m.outcome("second"))
	require.NotNil(t, second.Begun)
	require.Equal(t, 2, machine.open)
}

// termsMachine keeps the terms of its last query.
type termsMachine struct {
	*leasingMachine
	last QueryTerms
}

func (m *termsMachine) QueryOn(terms QueryTerms, dst []byte, now int64, query []byte) ([]byte, LongRead, bool) {
	m.last = terms
	reply, ok := m.Query(dst, now, query)
	return reply, nil, ok
}

func TestEachQueryHasTheTermsOfItsAllowance(t *testing.T) {
	g, follower := leased(t)
	for m, leads := range map[*member]bool{g.leader(): true, follower: false} {
		machine := &termsMachine{leasingMachine: m.r.Machine().(*leasingMachine)}
		m.r.machine = resolve(machine)
		termsOf := func(token string, a Allowance) QueryTerms {
			a.Bytes = 1 << 20
			m.r.ReadHere(token, []byte("get a"), &a)
			m.carryOut()
			g.settle()
			require.Equal(t, Done, m.outcome(token))
			return machine.last
		}
		require.True(t, termsOf("refusable", Allowance{Refusals: true}).MayRefuse)
		require.Equal(t, QueryTerms{Long: true, AtReplica: !leads}, termsOf("redirected", Allowance{Long: true, Redirects: true}))
		require.Zero(t, termsOf("plain", Allowance{}))
	}
}
