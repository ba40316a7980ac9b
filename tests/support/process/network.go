package process

import (
	"errors"
	"slices"
	"time"
)

// Network selects the kind of connections to the members of a group.
type Network int

const (
	// Direct connections have no faults.
	Direct Network = iota
	// Proxies in front of the members support every [Condition] between them.
	Proxies
	// Unreliable proxies also drop a tenth of all RESP requests and a fifth of the replies.
	// That includes requests to the shardmasters and between groups.
	Unreliable
	// Namespaces of the kernel support the conditions Cut and Refused. They need root.
	Namespaces
)

// Condition is the state of the link from one member to another. The zero value is healthy.
type Condition struct {
	Cut       bool          // messages wait
	Refused   bool          // connections close at once
	Delay     time.Duration // each message gets a random delay below this one
	Reorder   bool          // delayed messages may overtake each other
	Loss      float64       // probability for each message
	Duplicate float64       // probability for each message
}

// network connects the members of one group. set is safe for concurrent use.
type network interface {
	// attach connects the members before their first start, and returns their public addresses.
	attach(members []*Member) ([]string, error)
	// extend connects a member that joins, and returns its public address.
	extend(m *Member) (string, error)
	// places returns the number of ids that have links.
	places() int
	set(from, to int, c Condition) error
	close()
}

func newNetwork(o Options) network {
	switch o.Network {
	case Proxies:
		return &proxies{seed: o.Seed}
	case Unreliable:
		return &proxies{seed: o.Seed, requestLoss: 0.1, replyLoss: 0.2}
	case Namespaces:
		return &namespaces{}
	}
	return nil
}

// SetLinks sets the conditions of the links from some ids to all others (out), and back (in).
// The others include future members. The group's network must not be [Direct].
func (g *Group) SetLinks(members []int, out, in Condition) (err error) {
	for _, m := range members {
		for other := range g.network.places() {
			if !slices.Contains(members, other) {
				err = errors.Join(err, g.network.set(m, other, out), g.network.set(other, m, in))
			}
		}
	}
	return err
}
