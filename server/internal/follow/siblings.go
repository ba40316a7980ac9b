package follow

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/state/upstream"
	"diskv/paxos"
	"diskv/replica"
)

// Every member of a diskv group serves the same stream. So a standby learns the other members from the
// one that REPLICAOF has named, and turns to them while that one is down. It goes on learning from
// whichever member it follows, because all machines of the source may be replaced over time.

// candidate returns the address for an attempt: that of REPLICAOF, and then each sibling's.
func candidate(st *upstream.State, attempt int) string {
	words := strings.Fields(st.Siblings)
	if i := attempt % max(len(words), 1); i > 0 {
		return words[i]
	}
	return st.Address
}

// siblings returns the [upstream.State.Siblings] of the server, which are empty for a Redis.
func (i info) siblings() string {
	if i["cluster_id"] == "" {
		return ""
	}
	words := []string{i["cluster_id"]}
	for member := range paxos.MaxReplicas {
		first, _, _ := strings.Cut(i[fmt.Sprint("peer", member)], ",")
		if address, ok := strings.CutPrefix(first, "address="); ok && len(address) < 512 && !strings.HasPrefix(address, "unix:") {
			words = append(words, address)
		}
	}
	return upstream.Line(strings.Join(words, " "))
}

// checkSibling makes sure that the server belongs to the source's group, before it gets the password.
// A sibling's address is valid where the source runs, and may lead anywhere from here.
func (s *socket) checkSibling(source *upstream.State) error {
	if err := s.send("DISKV.ROUTES", "IDENTITY"); err != nil {
		return err
	}
	head, err := s.line()
	if err != nil && !refused(err) {
		return err
	}
	var words []string
	count, _ := resp.ParseInt([]byte(strings.TrimPrefix(head, "*")))
	for range min(count, maxIdentityWords) {
		word, err := s.text()
		if err != nil {
			return err
		}
		words = append(words, word)
	}
	known, _, _ := strings.Cut(source.Siblings, " ")
	for pair := range slices.Chunk(words, 2) {
		if count <= maxIdentityWords && slices.Equal(pair, []string{"cluster_id", known}) {
			return nil
		}
	}
	return errors.New("the server is no member of the source's group")
}

const maxIdentityWords = 64

// identify makes sure that the server of REPLICAOF may be the source, and remembers its siblings.
func (c *connection) identify() error {
	c.met = c.state.Siblings
	if c.address != c.state.Address {
		c.hear(c.info)
		c.meet()
		return nil
	}
	var own string
	if err := c.link.node.Do(func(r *replica.Replica) { own = fmt.Sprint(r.Identity().Cluster) }); err != nil {
		return err
	}
	if c.info["cluster_id"] == own {
		return final{errors.New("the server is a member of this group: name another one with REPLICAOF")}
	}
	c.heard.Store(new(c.info.siblings()))
	c.meet()
	return nil
}

// hear takes the siblings from a later INFO, unless it lacks them. Any goroutine may call it.
func (c *connection) hear(i info) {
	switch siblings := i.siblings(); {
	case siblings == "":
	case c.address == c.state.Address:
		c.heard.Store(&siblings)
	default: // a member does not name itself
		c.heard.Store(new(siblings + " " + c.address))
	}
}

// meet logs the siblings that were heard last, if they are new. The link must have no gathered units.
func (c *connection) meet() {
	if heard := c.heard.Load(); heard != nil && *heard != c.met {
		c.link.log(upstream.Step{Kind: upstream.Meet, Text: *heard}, progress{})
		c.met = *heard
	}
}
