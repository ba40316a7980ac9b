package mempool

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func isClosed(granted <-chan struct{}) bool {
	select {
	case <-granted:
		return true
	default:
		return false
	}
}

// fullQueue returns a pool whose memory for commands belongs to one account, while another one is overdrawn.
func fullQueue(t *testing.T) (p *Pool, holder, overdrawn *Account) {
	t.Helper()
	p = New(128*mib, 0)
	holder, overdrawn = new(p.Open()), new(p.Open())
	require.True(t, holder.TryGrow(Commands, p.Limit(Commands)))
	require.False(t, overdrawn.TryGrow(Commands, 1))
	require.Nil(t, overdrawn.Grow(Commands, 1))
	return p, holder, overdrawn
}

func TestClientsGetMemoryInTheOrderOfTheirRequests(t *testing.T) {
	p, holder, overdrawn := fullQueue(t)
	large, small, batch := p.Open(), p.Open(), p.Open()
	first, second := large.Grow(Commands, 100*mib), small.Grow(Commands, 1)
	holder.Shrink(0)
	require.False(t, isClosed(second), "it fits, but came later")
	require.False(t, batch.TryGrow(Commands, 1))
	require.True(t, overdrawn.Awaited())
	overdrawn.Shrink(0)
	require.True(t, isClosed(first))
	require.True(t, isClosed(second), "the overdraft holds up nobody")
	require.EqualValues(t, 100*mib+1, p.Total())
}

func TestHalfACommandComesBeforeANewOne(t *testing.T) {
	p, holder, overdrawn := fullQueue(t)
	late := p.Open()
	fresh := late.Grow(Commands, mib/2)
	further := holder.Grow(Commands, 10*mib)
	overdrawn.Yield()
	require.True(t, isClosed(further))
	require.True(t, isClosed(fresh))
	require.Equal(t, holder, p.queues[Commands].overdrawn)
}

func TestALinkNeverWaitsForAClient(t *testing.T) {
	p, _, _ := fullQueue(t)
	link, upload := p.Open(), p.Open()
	require.Nil(t, link.Grow(Links, 100*mib))
	require.Nil(t, upload.Grow(Uploads, 100*mib))
}

func TestFreedDataAdmitsWaitingClients(t *testing.T) {
	p, _, _ := fullQueue(t)
	late := p.Open()
	granted := late.Grow(Commands, mib)
	p.Resize(100*mib, 0)
	require.True(t, isClosed(granted))
}

func TestNobodyWaitsForAParkedAccount(t *testing.T) {
	p, holder, _ := fullQueue(t)
	late := p.Open()
	granted := late.Grow(Commands, mib)
	holder.Park(p.Limit(Backlog) + 1)
	require.False(t, isClosed(granted), "the pool cannot hold it")
	holder.Park(mib)
	require.True(t, isClosed(granted))
	require.EqualValues(t, 2*mib+1, p.Total())
	holder.Shrink(0)
	require.EqualValues(t, mib+1, p.Total())
}

// client sends commands whose size it reveals in steps.
type client struct {
	Account
	steps   []int64         // the further sizes of its command
	asked   int64           // the last of the earlier ones
	granted <-chan struct{} // nil: it does not wait
}

func kindOf(bytes int64) Kind {
	if bytes > mib {
		return Uploads
	}
	return Commands
}

// advance takes the client's next step, and returns false if it waits or is idle.
func (c *client) advance(t *testing.T) bool {
	t.Helper()
	switch {
	case c.granted != nil && !isClosed(c.granted):
		return false
	case c.granted != nil:
		c.granted = nil
	case len(c.steps) > 0:
		c.asked = c.steps[0]
		c.steps = c.steps[1:]
		c.granted = c.Grow(kindOf(c.asked), c.asked)
	case c.asked > 0:
		require.GreaterOrEqual(t, c.Bytes(), c.asked)
		c.asked = 0
		c.Shrink(0)
	default:
		return false
	}
	return true
}

func TestThePoolKeepsItsBoundMakesProgressAndEndsEmpty(t *testing.T) {
	const limit, mostFree, largest = 256 * mib, 60 * mib, 40 * mib
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		p := New(limit, mostFree)
		clients := make([]*client, 40)
		for i := range clients {
			clients[i] = &client{Account: p.Open()}
		}
		waits := 0
		for range 2000 {
			c := clients[random.IntN(len(clients))]
			switch n := random.IntN(100); {
			case n < 2:
				p.Resize(random.Int64N(mostFree), 0)
			case n < 5 && c.granted != nil: // it has left
				c.Withdraw()
				c.Shrink(0)
				*c = client{Account: p.Open()}
			case n < 20 && c.granted == nil: // its batch grows
				c.TryGrow(Commands, c.Bytes()+random.Int64N(mib/8))
				c.asked = max(c.asked, c.Bytes())
			case c.asked == 0 && len(c.steps) == 0:
				for range 1 + random.IntN(3) {
					c.steps = append(c.steps, 1+random.Int64N(largest)>>random.IntN(8))
				}
				slices.Sort(c.steps)
			default:
				c.advance(t)
			}
			for k := range queues {
				if p.queues[k].requests.Len() > 0 {
					waits++
					require.NotNil(t, p.queues[k].overdrawn, "seed %d: nobody will free the memory", seed)
					require.Nil(t, p.queues[k].overdrawn.request, "seed %d", seed)
				}
			}
			floors := p.rules[Commands].floor + p.rules[Uploads].floor
			movedUp := int64(len(clients)) * mib // commands that have turned out to be uploads
			require.LessOrEqual(t, p.Total(), mostFree/2+floors+movedUp+mib+largest, "seed %d", seed)
		}
		require.Positive(t, waits, "seed %d", seed)
		for moves := true; moves; {
			moves = false
			for _, c := range clients {
				moved := c.advance(t)
				moves = moves || moved
			}
		}
		for _, c := range clients {
			require.Nil(t, c.granted, "seed %d: a deadlock", seed)
		}
		require.Zero(t, p.Total(), "seed %d", seed)
	}
}
