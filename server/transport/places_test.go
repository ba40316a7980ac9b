package transport

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/tests/support/bubble"
)

const (
	goldenJoiner  = "ff6469736b76 20000000 01 01 01 00 5dc174ca 8877665544332211 0700000000000000 04 00 03 01 09000000 0102030405060708"
	goldenRetired = "17000000 01 02 01 00 acc37025 04 00 0000 0500000000000000 07000000 72656d6f766564"
)

func TestGreetingOfAChangedGroupGolden(t *testing.T) {
	hello := Hello{Cluster: 0x1122334455667788, Group: 7, From: 4, Size: 3, Version: 1, Since: 9, BootID: 0x0807060504030201}
	require.Equal(t, golden.Hex(goldenJoiner), AppendHello(hello))
	gotHello, _, err := ReadHello(bytes.NewReader(golden.Hex(goldenJoiner)))
	require.NoError(t, err)
	require.Equal(t, hello, gotHello)

	reply := helloReply{Retired: true, Cluster: 5, Reason: "removed"}
	require.Equal(t, golden.Hex(goldenRetired), encodeReply(reply))
	gotReply, err := decodeReply(golden.Hex(goldenRetired)[frameHeadSize:])
	require.NoError(t, err)
	require.Equal(t, reply, gotReply)
}

func inCluster(o *Options) { o.Cluster = func() uint64 { return 5 } }

func TestNewPlaceIsDialledAndAccepted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		at := addresses(t, "tcp", 2)
		founder := start(t, at[:1], 0, nil)
		require.Empty(t, founder.Status())
		require.NoError(t, founder.Send(3, LaneControl, []byte("too early")))

		joiner := start(t, []string{3: at[1]}, 3, func(o *Options) { o.Size = 1 })
		places := [MaxPlaces]Place{0: {Address: at[0]}, 3: {Address: at[1], Since: 1}}
		joiner.SetPlaces(places)
		require.NoError(t, joiner.Send(0, LaneControl, []byte("from a place that the founder does not know")))
		require.Eventually(t, func() bool { return founder.received() == 1 }, patience, often)

		founder.SetPlaces(places)
		require.NoError(t, founder.Send(3, LaneControl, []byte("welcome")))
		require.Eventually(t, func() bool { return joiner.received() == 1 && founder.losses() == 1 }, patience, often)
		require.Equal(t, "welcome", string(joiner.first()))
		require.True(t, founder.Status()[0].Receiving)
	})
}

func TestReplacedMachineIsRetired(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		type verdict struct {
			fate       string
			persistent bool
		}
		at := addresses(t, "tcp", 3)
		verdicts := make(chan verdict, 1000)
		a := start(t, at[:2], 0, inCluster)
		old := start(t, at[:2], 1, func(o *Options) {
			inCluster(o)
			o.PeerTimeout = 200 * time.Millisecond
			o.Retired = func(_ uint8, fate string, persistent bool) { verdicts <- verdict{fate, persistent} }
		})
		connected(t, a)
		connected(t, old)

		places := [MaxPlaces]Place{{Address: at[0]}, {Address: at[2], Since: 4}}
		fresh := start(t, []string{"", at[2]}, 1, nil)
		fresh.SetPlaces(places)
		a.SetPlaces(places)
		require.NoError(t, a.Send(1, LaneBulk, []byte("for the new machine")))
		require.Eventually(t, func() bool { return fresh.received() == 1 }, patience, often)
		connected(t, fresh)
		require.Zero(t, old.received())
		require.Equal(t, verdict{"replaced by " + at[2], false}, <-verdicts)

		places[1] = Place{Since: 6}
		a.SetPlaces(places)
		require.Empty(t, a.Status())
		require.Eventually(t, func() bool { return len(verdicts) > 0 && <-verdicts == verdict{"removed", true} }, patience, often)
	})
}

func TestHigherSinceDisplacesTheOldMachine(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := start(t, addresses(t, "tcp", 2), 0, nil)
		old := greeted(t, a)
		fresh := dialRaw(t, a, AppendHello(Hello{Group: 7, From: 1, Size: 2, Version: 1, Since: 1, BootID: 9}))
		require.True(t, fresh.reply().Accepted)
		old.closedByPeer()
	})
}

func TestRefusedMemberReturnsWithItsNewSince(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		at := addresses(t, "tcp", 2)
		places := [MaxPlaces]Place{{Address: at[0]}, {Address: at[1], Since: 2}}
		start(t, at, 0, inCluster).SetPlaces(places)
		b := start(t, at, 1, nil)
		require.Eventually(t, func() bool { return b.refusal() == "replaced by "+at[1] }, patience, often)
		b.SetPlaces(places)
		connected(t, b)
	})
}

// A peer without a log may have its places from any cluster.
func TestOnlyTheOwnClusterRetires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		at := addresses(t, "tcp", 2)
		start(t, at, 0, nil).SetPlaces([MaxPlaces]Place{1: {Since: 2}})
		b := start(t, at, 1, func(o *Options) {
			inCluster(o)
			o.Retired = func(uint8, string, bool) { t.Error("retired") }
		})
		require.Eventually(t, func() bool { return b.refusal() != "" }, patience, often)
		require.Contains(t, b.refusal(), "does not know this cluster")
	})
}

func TestDetourOnlyReplacesAnAddressThatFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		at := addresses(t, "tcp", 3)
		a, known := start(t, at[:2], 0, nil), start(t, at[:2], 1, nil)
		a.SetPlaces([MaxPlaces]Place{1: {Address: at[1], Detour: at[2]}})
		moved := start(t, []string{"", at[2]}, 1, nil)
		require.NoError(t, a.Send(1, LaneBulk, []byte("first")))
		require.Eventually(t, func() bool { return known.received() == 1 }, patience, often)
		known.stop()
		require.Eventually(t, func() bool { return a.Send(1, LaneBulk, []byte("later")) == nil && moved.received() > 0 }, patience, often)
	})
}
