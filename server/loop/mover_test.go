package loop

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
	"diskv/shard/master"
	"diskv/shard/migrate"
)

// cluster is a sharded group that has joined its shardmasters. Each has one member.
type cluster struct {
	t              *testing.T
	group, masters *member
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, group: newRig(t, setup{service: paxos.ServiceSharded}).leader(), masters: newRig(t, setup{service: paxos.ServiceShardmaster}).leader()}
	require.Equal(t, resp.KindInt, c.askMasters(bytesOf(master.Name, "join", "1", "a:1")).Kind)
	return c
}

func (c *cluster) parse(reply []byte) resp.Value {
	v, err := resp.NewReplyReader(bytes.NewReader(reply), resp.ReplyOptions{}).ReadReply()
	require.NoError(c.t, err)
	return v
}

func (c *cluster) askMasters(args [][]byte) resp.Value {
	p, refusal := master.Prepare(args)
	require.Nil(c.t, refusal)
	asked := new(call)
	c.masters.put(func(r *replica.Replica) {
		if p.Write {
			r.Propose(asked, p.Encoded)
		} else {
			r.Read(asked, p.Encoded)
		}
	})
	return c.parse([]byte(c.masters.rig.await(asked) + "\r\n"))
}

func (c *cluster) askGroup([][]byte) resp.Value {
	report := migrate.NewReport(c.group.store().Migration(), uint64(c.group.r.Identity().Cluster))
	report.Leads = true
	return c.parse(report.Append(nil, 0))
}

// run lets both work, and carries their requests.
func (c *cluster) run(d time.Duration) {
	carry := func(from *member, ask func([][]byte) resp.Value) {
		from.rig.run(tick)
		for _, req := range from.requests {
			v := ask(req.Args)
			from.put(func(*replica.Replica) { from.Answered(req.ID, v, nil) })
		}
		from.requests = nil
	}
	for range d / tick {
		carry(c.group, c.askMasters)
		carry(c.masters, c.askGroup)
	}
}

func TestAGroupTakesItsFirstConfigAtTheLevelOfItsCluster(t *testing.T) {
	c := newCluster(t)
	c.run(3 * time.Second)
	require.Nil(t, c.group.store().Migration().Config)
	require.Equal(t, release.Initial, c.group.r.Level())

	c.group.input(func() { c.group.r.BeginAt(release.Floor) }) // as when the shardmasters do not answer
	c.run(3 * time.Second)
	require.Equal(t, release.Floor, c.group.r.Level())
	require.Nil(t, c.group.store().Migration().Config)

	c.group.input(func() { c.group.SetClusterLevel(release.Current) })
	c.run(3 * time.Second)
	require.Equal(t, release.Current, c.group.r.Level())
	require.True(t, c.group.store().Shards().ShardState(0).Serves())
}

func TestTheCensusLogsTheProgressOfAGroup(t *testing.T) {
	c := newCluster(t)
	c.group.input(func() { c.group.SetClusterLevel(release.Current) })
	c.run(5 * time.Second)
	groups := c.masters.config.Masters(c.masters.r).Groups()
	require.Len(t, groups, 1)
	require.EqualValues(t, 1, groups[0].Settled)
}

func TestTheMoverAnnouncesNewAddresses(t *testing.T) {
	c := newCluster(t)
	c.group.input(func() {
		c.group.SetClusterLevel(release.Current)
		c.group.SetAddresses([]string{"z:1"})
	})
	c.run(5 * time.Second)
	require.Equal(t, []shard.Group{{ID: 1, Servers: []string{"z:1"}}}, c.masters.config.Masters(c.masters.r).Newest().Groups)
}

func TestOnlyCommandsOnKeysMakeAMoveYield(t *testing.T) {
	c := newCluster(t)
	c.group.input(func() { c.group.SetClusterLevel(release.Current) })
	c.run(3 * time.Second)
	store := c.group.store()
	require.NotNil(t, store.Migration().Config)
	require.Zero(t, store.Requests(), "the mover's own commands")
	require.Equal(t, "+OK", c.group.do("SET", "k", "v"))
	for reads := range 3 { // the later ones take the short path
		require.EqualValues(t, 1+reads, store.Requests())
		_, _, ok := store.QueryOrBegin(nil, c.group.rig.clock().Wall, encode("GET", "k"))
		require.True(t, ok)
	}
}
