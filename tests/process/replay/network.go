package replay

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"diskv/server/transport"
	"diskv/tests/process"
)

// Network puts a proxy in front of every member of a group, for the other members and the
// clients. It forwards client connections unchanged. It can cut or delay each direction
// between two members, and lose, duplicate and reorder messages there. Its methods are safe
// for concurrent use.
type Network struct {
	members []string // the members' own addresses; set by Through
	ways    [][]*way // by sender and receiver
	proxies process.Proxies
	seed    uint64
}

// Condition is the state of one direction between two members.
type Condition struct {
	Cut     bool // messages wait
	Refused bool // connections close at once
	// Late is the maximum delay. Each message gets a random one.
	Late time.Duration
	// Disorder allows delayed messages to overtake each other.
	Disorder bool
	Lost     float64 // probability of a loss
	Doubled  float64 // probability of a duplicate
}

// way is one direction between two members.
type way struct {
	mu      sync.Mutex
	is      Condition
	changed chan struct{}
}

func (w *way) condition() (Condition, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.is, w.changed
}

func (w *way) set(c Condition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.is = c
	close(w.changed)
	w.changed = make(chan struct{})
}

// NewNetwork returns a network without members. The seed and the order of the connections
// determine the losses.
func NewNetwork(seed uint64) *Network {
	return &Network{seed: seed}
}

// Through creates a proxy for each member and returns their addresses by index. Call it
// only once.
func (n *Network) Through(members []string) ([]string, error) {
	n.members = members
	for range members {
		ways := make([]*way, len(members))
		for i := range ways {
			ways[i] = &way{changed: make(chan struct{})}
		}
		n.ways = append(n.ways, ways)
	}
	var public []string
	for i := range members {
		proxy, err := n.proxies.Listen(func(c net.Conn) { n.carry(c, i) })
		if err != nil {
			return nil, fmt.Errorf("proxy of member %d: %w", i, err)
		}
		public = append(public, proxy)
	}
	return public, nil
}

// Set changes the condition from one member to another.
func (n *Network) Set(from, to int, c Condition) { n.ways[from][to].set(c) }

// Around changes the condition between the members of a set and all others. out and in
// select the directions. Links within the set do not change.
func (n *Network) Around(set []int, out, in bool, c Condition) {
	for _, m := range set {
		for o := range n.members {
			if slices.Contains(set, o) {
				continue
			}
			if out {
				n.Set(m, o, c)
			}
			if in {
				n.Set(o, m, c)
			}
		}
	}
}

// Close closes all connections and waits for their goroutines.
func (n *Network) Close() {
	n.proxies.End()
	for _, ways := range n.ways {
		for _, w := range ways {
			w.set(Condition{Refused: true})
		}
	}
	n.proxies.Wait()
}

const dialTimeout = 2 * time.Second

// carry forwards a connection to a member until it ends.
func (n *Network) carry(c net.Conn, to int) {
	defer n.proxies.Drop(c)
	number, err := n.proxies.Hold(c)
	if err != nil {
		return
	}
	from := bufio.NewReader(c)
	first, err := from.Peek(1)
	if err != nil {
		return
	}
	member, err := net.DialTimeout("tcp", n.members[to], dialTimeout)
	if err != nil {
		return
	}
	defer n.proxies.Drop(member)
	if _, err := n.proxies.Hold(member); err != nil {
		return
	}
	both := func() {
		_ = c.Close()
		_ = member.Close()
	}
	var back sync.WaitGroup
	defer back.Wait()
	defer both()
	if !transport.IsPeer(first[0]) {
		back.Go(func() {
			_, _ = io.Copy(c, member)
			both()
		})
		_, _ = from.WriteTo(member)
		return
	}
	hello, read, err := transport.ReadHello(from)
	if err != nil || int(hello.From) >= len(n.members) || int(hello.From) == to {
		return
	}
	there, here := n.ways[hello.From][to], n.ways[to][hello.From]
	if !there.opens() || !here.opens() {
		return
	}
	if _, err := member.Write(read); err != nil {
		return
	}
	back.Go(func() {
		here.pass(c, bufio.NewReader(member), both, newChance(n.seed+2*number))
	})
	there.pass(member, from, both, newChance(n.seed+2*number+1))
}

// opens waits until a connection is possible, and reports whether the link accepts it.
func (w *way) opens() bool {
	for {
		c, changed := w.condition()
		if c.Refused || !c.Cut {
			return !c.Refused
		}
		<-changed
	}
}
