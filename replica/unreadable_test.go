package replica

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestOnlyASoundQuorumSparesAnUnreadableDisk(t *testing.T) {
	const always, once = time.Hour, time.Nanosecond
	type peer struct {
		from, until time.Duration // it answers
		unled, ill  bool
	}
	sound := peer{until: always}
	for name, tt := range map[string]struct {
		peers  []peer
		spared bool
	}{
		"both":        {[]peer{sound, sound}, true},
		"partner":     {[]peer{{until: always, unled: true}}, true},
		"three":       {[]peer{sound, sound, {}, sound}, true},
		"nobody":      {[]peer{{}, {}}, false},
		"no_partner":  {[]peer{{}}, false},
		"one":         {[]peer{sound, {}}, false},
		"two_of_five": {[]peer{sound, sound, {}, {}}, false},
		"no_leader":   {[]peer{sound, {until: always, unled: true}}, false},
		"damaged":     {[]peer{sound, {until: always, ill: true}}, false},
		"gone":        {[]peer{sound, {until: 2 * time.Second}}, false},
		"late":        {[]peer{sound, {from: sparedAfter, until: sparedAfter + once}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			id := Identity{Cluster: 7, Size: len(tt.peers) + 1, Phase: PhaseMember, LogID: 1, Incarnation: paxos.Incarnation{Nonce: 1}}
			r, err := New(Config{Identity: id, Machine: newTestMachine(), Unreadable: errors.New("input/output error")})
			require.NoError(t, err)
			r.Start(Time{})
			var out Output
			for now := time.Duration(0); out.Outdated == nil; now += helloInterval {
				r.Tick(Time{Mono: now})
				for i, p := range tt.peers {
					e := paxos.Envelope{Cluster: 7, From: paxos.ReplicaID(i + 1)}
					if now < p.from || now >= p.until {
						continue
					}
					for _, e.Message = range []paxos.Message{
						paxos.FormGenesis{Size: uint8(id.Size), Led: !p.unled}, paxos.Standing{Sound: !p.ill}, paxos.Prepare{},
					} {
						r.Receive(e)
					}
				}
				out = r.Output()
				require.Nil(t, out.Identity)
				for _, e := range out.Messages {
					require.True(t, isUnreadable(&e, e.Message.(paxos.FormHello)))
				}
			}
			ended, _ := errors.AsType[*UnreadableError](out.Outdated)
			require.Equal(t, tt.spared, ended.Spared)
		})
	}
}

func TestMemberWithoutAStateStartsAgainFromItsFiles(t *testing.T) {
	m := coldGroup(t, 3).followers()[0]
	m.r.abandonState()
	m.r.FilesDamaged()
	out := m.r.Output()
	require.Empty(t, out.Lost)
	require.Equal(t, &UnreadableError{Cause: errNothingToHealFrom}, out.Outdated)
}
