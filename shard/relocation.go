package shard

import "fmt"

// Relocation describes a restored copy of a cluster. Every group of the copy applies the
// same one to its state.
type Relocation struct {
	Lineage uint64
	Servers map[GroupID][]string
}

// Group returns a group at its new addresses. A group outside the copy gets an address
// that reaches nobody, because the original may still run.
func (r Relocation) Group(id GroupID) Group {
	if servers, ok := r.Servers[id]; ok {
		return Group{id, servers}
	}
	return Group{id, []string{fmt.Sprint("unix:/dev/null/group-", id)}}
}

// Config returns a copy of c with the new lineage and addresses.
func (r Relocation) Config(c *Config) *Config {
	moved := &Config{Num: c.Num, Lineage: r.Lineage, Owner: c.Owner}
	for _, g := range c.Groups {
		moved.Groups = append(moved.Groups, r.Group(g.ID))
	}
	return moved
}
