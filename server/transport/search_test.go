package transport

import (
	"crypto/sha256"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// dialAgain is the time in which the others begin to dial a stopped member.
const dialAgain = 300 * time.Millisecond

func TestRestartedMemberIsFoundWhateverDNSSays(t *testing.T) {
	for name, spoil := range map[string]func(w *world, group []*machine){
		"an address that drops packets": func(*world, []*machine) {},
		"no such host":                  func(w *world, _ []*machine) { w.point(2, "") },
		"another member":                func(w *world, group []*machine) { w.point(2, group[0].ip) },
		"a silent stranger":             func(w *world, _ []*machine) { w.stranger(2) },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			w := newWorld(t, 3)
			group := w.bootAll()
			spoil(w, group)
			w.shutDown(group[2])
			time.Sleep(dialAgain)
			w.requireWhole(group[0], group[1], w.boot(2))
		})
	}
}

func TestRestartedMemberIsFoundByAnyHint(t *testing.T) {
	for name, quirks := range map[string][]quirk{
		"only the source address works, as with release 0.4": {unaware},
		"only its own address works":                         {behindNAT},
		"only DNS works, and a dial is under way":            {unaware, behindNAT, inDNS},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			w := newWorld(t, 2)
			group := w.bootAll()
			w.shutDown(group[1])
			time.Sleep(dialAgain)
			w.requireWhole(group[0], w.boot(1, quirks...))
		})
	}
}

func TestHalfOpenConnectionsDoNotDelayARestartedMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		group := w.bootAll()
		w.requireWhole(group...)
		group[2].gone.Store(true)
		w.requireWhole(group[0], group[1], w.boot(2))
	})
}

func TestRestartedMembersFindEachOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		group := w.bootAll()
		w.shutDown(group[1])
		w.shutDown(group[2])
		group[1], group[2] = w.boot(1), w.boot(2)
		w.requireWhole(group...)

		for _, m := range group {
			w.shutDown(m)
		}
		w.requireWhole(w.boot(2, inDNS), w.boot(0), w.boot(1)) // one right name is enough
	})
}

// A proxy on the machine of member 0 is the source of all connections.
func TestHintAtAnotherMemberGetsNoHello(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		first := w.boot(0, inDNS)
		second := w.boot(1, func(_ *world, _ int, m *machine) { m.source, m.local = first.ip, first.ip })
		require.Eventually(t, func() bool { return w.timesDialled(first.ip) >= 2 }, patience, often)
		require.Zero(t, first.mistaken.Load())
		require.Eventually(t, func() bool { return strings.Contains(first.Status()[0].Problem, "no such host") }, patience, often)
		w.point(1, second.ip)
		w.requireWhole(first, second)
	})
}

// A stranger listens at the address from which the connections of member 1 come.
func TestStrangerAtAHintCannotRelayTheChallenge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		listener := w.stranger(1)
		hint, _, _ := net.SplitHostPort(listener.Addr().String())
		w.point(1, "")
		w.boot(0, inDNS)
		second := w.boot(1, func(_ *world, _ int, m *machine) { m.source, m.local = hint, hint })
		for proofs := []byte(nil); proofs == nil; { // on an overloaded machine, either side may give up
			dialler, err := listener.Accept()
			require.NoError(t, err)
			acceptor := dialRaw(t, second.member, nil)
			proofs = relayChallenges(dialler, acceptor)
			_, err = exchange(acceptor, proofs, sha256.Size)
			require.NoError(t, dialler.Close())
			require.Error(t, err, "the stranger is admitted as a member")
		}
	})
}

// relayChallenges passes each side's challenge to the other. It returns the dialler's proofs, or nil.
func relayChallenges(dialler, acceptor net.Conn) []byte {
	challenge := make([]byte, challengeSize)
	if _, err := io.ReadFull(dialler, challenge); err != nil {
		return nil
	}
	challenge, err := exchange(acceptor, challenge, challengeSize)
	if err != nil {
		return nil
	}
	proofs, err := exchange(dialler, challenge, 2*sha256.Size)
	if err != nil {
		return nil
	}
	return proofs
}

func TestOnlyTheSecretGivesHints(t *testing.T) {
	bubble.Run(t, "a wrong secret", func(t *testing.T) {
		w := newWorld(t, 2)
		group := w.bootAll()
		w.shutDown(group[1])
		w.point(1, "")
		w.secret = "the secret of another group"
		other := w.boot(1)
		require.Eventually(t, func() bool { return other.Status()[0].Problem != "" }, patience, often)
		time.Sleep(longestDelay)
		require.Zero(t, w.timesDialled(other.ip))
	})
	bubble.Run(t, "a group without one", func(t *testing.T) {
		w := newWorld(t, 2)
		w.secret = ""
		first, second := w.boot(0, inDNS), w.boot(1)
		connected(t, second.member)
		time.Sleep(longestDelay)
		require.Zero(t, w.timesDialled(second.ip))
		w.point(1, second.ip)
		w.requireWhole(first, second)
	})
}

func TestSecretDoesNotLetASecondProcessDisplaceAnIdleOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		group := w.bootAll()
		losses := group[0].losses() + group[1].losses()
		second := w.boot(1)
		require.Eventually(t, func() bool {
			return strings.Contains(second.refusal()+group[1].refusal(), "another process with index 1")
		}, patience, often)
		if !bubble.Real { // an overloaded machine may delay keepalives
			time.Sleep(time.Minute)
			require.NotContains(t, second.logged(), "connected to peer")
			require.Equal(t, losses, group[0].losses()+group[1].losses())
		}
	})
}

// timesDialled counts the dials of a hint.
func (w *world) timesDialled(ip string) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, target := range w.dialled {
		if target == ip+":7379" {
			n++
		}
	}
	return n
}
