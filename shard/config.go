package shard

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"

	"diskv/internal/wire"
)

// GroupID identifies a replica group for the lifetime of the cluster. Zero
// means no group.
type GroupID uint64

// Limits of a config. All replicas must apply the same limits, so a change
// needs a new format version.
const (
	MaxGroups  = 1024
	MaxServers = 7   // of a group
	MaxAddress = 255 // bytes
)

// Group is a replica group and its addresses in a config.
type Group struct {
	ID      GroupID
	Servers []string // addresses by member index: host:port or unix:/path
}

// Config is the numbered map of shards to groups. The shardmasters create
// configs one after the other, and groups adopt them in this order. A shared
// config is immutable.
type Config struct {
	// Num is the number of the config. Config 0 is the initial one, without
	// groups.
	Num uint64
	// Lineage distinguishes the restored copies of a cluster. It is 0 in the
	// original. Groups of different lineages exchange no shards.
	Lineage uint64
	// Owner is the group of each shard, or 0 while there are no groups.
	Owner [Count]GroupID
	// Groups ascend by ID. A group may own no shards.
	Groups []Group
}

// Range is a range of shards, First and Last included.
type Range struct{ First, Last ID }

// String returns "first-last", or one number for a single shard.
func (r Range) String() string {
	if r.First == r.Last {
		return r.First.String()
	}
	return r.First.String() + "-" + r.Last.String()
}

// Group returns the group with an ID. The addresses are shared with c.
func (c *Config) Group(id GroupID) (Group, bool) {
	i, ok := c.find(id)
	if !ok {
		return Group{}, false
	}
	return c.Groups[i], true
}

func (c *Config) find(id GroupID) (int, bool) {
	return slices.BinarySearchFunc(c.Groups, id, func(g Group, id GroupID) int { return cmp.Compare(g.ID, id) })
}

// Ranges returns the shards of a group in ascending order, as the fewest
// possible ranges.
func (c *Config) Ranges(id GroupID) []Range {
	var out []Range
	for r, owner := range c.Rows() {
		if owner == id {
			out = append(out, r)
		}
	}
	return out
}

// Held returns the number of shards that a group owns.
func (c *Config) Held(id GroupID) int {
	n := 0
	for _, owner := range c.Owner {
		if owner == id {
			n++
		}
	}
	return n
}

// Summary returns the number of the config, and the number of shards of each group.
func (c *Config) Summary() string {
	s := fmt.Sprint("config ", c.Num)
	for _, g := range c.Groups {
		s += fmt.Sprintf(" group=%d:%d", g.ID, c.Held(g.ID))
	}
	return s
}

// Rows yields the maximal ranges of shards with one owner, in ascending order.
// The owner may be 0.
func (c *Config) Rows() iter.Seq2[Range, GroupID] {
	return func(yield func(Range, GroupID) bool) {
		for first := 0; first < Count; {
			owner, end := c.Owner[first], first+1
			for end < Count && c.Owner[end] == owner {
				end++
			}
			if !yield(Range{ID(first), ID(end - 1)}, owner) {
				return
			}
			first = end
		}
	}
}

// Sizes of the encoding.
const (
	configVersion = 1
	minGroupBytes = 8 + 4
	runBytes      = 2 + 8
)

var (
	errConfigVersion = errors.New("unknown version")
	errLineage       = errors.New("restored config without a lineage")
	errRuns          = errors.New("invalid shard ranges")
)

// Append appends the encoding of c to dst. All numbers are little-endian:
//
//	0   version   1 byte, 1
//	1   restored  1 byte, 0 or 1
//	2   reserved  2 bytes, zero
//	4   num       8 bytes
//	12  lineage   8 bytes, not zero; only if restored
//	    groups    4 bytes, their number; for each group:
//	                id 8 bytes, number of servers 4 bytes; for each: address 4 bytes + bytes
//	    runs      4 bytes, the number of ranges with one owner; for each range:
//	                number of shards 2 bytes, owner 8 bytes
//
// Each config has exactly one encoding, because adjacent runs have different
// owners.
func (c *Config) Append(dst []byte) []byte {
	dst = wire.AppendBool(append(dst, configVersion), c.Lineage != 0)
	dst = binary.LittleEndian.AppendUint64(append(dst, 0, 0), c.Num)
	if c.Lineage != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, c.Lineage)
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(c.Groups)))
	for _, g := range c.Groups {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(g.ID))
		dst = AppendServers(dst, g.Servers)
	}
	runs := 0
	for range c.Rows() {
		runs++
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(runs))
	dst = slices.Grow(dst, runs*runBytes) // there may be a run for each shard
	for r, owner := range c.Rows() {
		dst = binary.LittleEndian.AppendUint16(dst, uint16(r.Last-r.First)+1)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(owner))
	}
	return dst
}

// DecodeConfig is the inverse of [Config.Append]. The result does not alias b.
func DecodeConfig(b []byte) (*Config, error) {
	r := wire.NewReader(b)
	if r.Uint8() != configVersion {
		r.Fail(errConfigVersion)
	}
	restored := r.Bool()
	if r.Uint16() != 0 {
		r.Fail(wire.ErrReserved)
	}
	c := &Config{Num: r.Uint64()}
	if restored {
		c.Lineage = r.Uint64()
		if c.Lineage == 0 {
			r.Fail(errLineage)
		}
	}
	c.Groups = readGroups(r)
	c.readOwners(r)
	err := r.Close()
	if err == nil {
		err = c.Check()
	}
	if err != nil {
		return nil, fmt.Errorf("decode config: %w", err)
	}
	return c, nil
}

func readGroups(r *wire.Reader) []Group {
	n := r.Count(minGroupBytes)
	if n > MaxGroups {
		r.Fail(fmt.Errorf("%w: %d groups, at most %d", wire.ErrTooLong, n, MaxGroups))
	}
	if r.Err() != nil || n == 0 {
		return nil
	}
	groups := make([]Group, 0, n)
	for range n {
		groups = append(groups, Group{ID: GroupID(r.Uint64()), Servers: ReadServers(r)})
	}
	return groups
}

func (c *Config) readOwners(r *wire.Reader) {
	next := 0
	for i := range r.Count(runBytes) {
		n := int(r.Uint16())
		owner := GroupID(r.Uint64())
		if r.Err() == nil && (n == 0 || n > Count-next || i > 0 && owner == c.Owner[next-1]) {
			r.Fail(errRuns)
		}
		if r.Err() != nil {
			return
		}
		for range n {
			c.Owner[next] = owner
			next++
		}
	}
	if r.Err() == nil && next != Count {
		r.Fail(errRuns)
	}
}

// Check returns the first violation of a config's rules.
func (c *Config) Check() error {
	if len(c.Groups) > MaxGroups {
		return fmt.Errorf("%d groups, at most %d are allowed", len(c.Groups), MaxGroups)
	}
	if c.Num == 0 && len(c.Groups) > 0 {
		return errors.New("config 0 has groups")
	}
	seen := make(map[string]GroupID)
	for i, g := range c.Groups {
		if g.ID == 0 || i > 0 && c.Groups[i-1].ID >= g.ID {
			return fmt.Errorf("group %d is out of order", g.ID)
		}
		if err := CheckServers(g.Servers); err != nil {
			return fmt.Errorf("group %d: %w", g.ID, err)
		}
		for _, a := range g.Servers {
			if other, ok := seen[a]; ok {
				return fmt.Errorf("groups %d and %d have the same address, %s", other, g.ID, a)
			}
			seen[a] = g.ID
		}
	}
	for r, owner := range c.Rows() {
		if _, ok := c.find(owner); owner != 0 && !ok {
			return fmt.Errorf("shard %d belongs to unknown group %d", r.First, owner)
		}
	}
	return nil
}
