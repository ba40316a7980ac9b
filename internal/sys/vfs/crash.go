package vfs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// SectorSize is the unit of atomic writes over old data, in bytes.
const SectorSize = 512

// Survival determines which unsynced operations survive a power cut.
type Survival uint8

// The kinds of survival. The last three use [Variant.N] as a seed.
const (
	Dropped Survival = iota // none of them
	Kept                    // all of them
	Names                   // names and lengths, but no data
	First                   // the N oldest ones, as with a journal
	Except                  // all except number N, counted from 0
	Only                    // only number N
	Mixed                   // a random subset of the operations and sectors
	Torn                    // all names, and a random subset of the sectors
	Prefix                  // all names, and the writes of each file up to a random byte
)

var survivals = []string{"dropped", "kept", "names", "first", "except", "only", "mixed", "torn", "prefix"}

// Variant selects one of the possible states after a power cut.
type Variant struct {
	Kind Survival
	N    uint64
}

// String returns the form that [ParseVariant] parses.
func (v Variant) String() string {
	if v.Kind < First {
		return survivals[v.Kind]
	}
	return fmt.Sprintf("%s-%d", survivals[v.Kind], v.N)
}

// ParseVariant is the inverse of [Variant.String].
func ParseVariant(s string) (Variant, error) {
	name, number, _ := strings.Cut(s, "-")
	v := Variant{Kind: Survival(max(0, slices.Index(survivals, name)))}
	v.N, _ = strconv.ParseUint(number, 10, 64)
	if v.String() != s {
		return v, fmt.Errorf("%q is not a variant: use %s, %s-N", s, strings.Join(survivals[:First], ", "), strings.Join(survivals[First:], "-N, "))
	}
	return v, nil
}

// Variants enumerates the outcomes of a power cut at this moment. Every kind with an N
// contributes up to perKind random variants.
func (m *Mem) Variants(rng *rand.Rand, perKind int) []Variant {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := len(m.unsynced())
	if n == 0 {
		return []Variant{{Kind: Dropped}}
	}
	out := []Variant{{Kind: Dropped}, {Kind: Kept}, {Kind: Names}}
	for kind := First; kind <= Only; kind++ {
		for _, i := range rng.Perm(n)[:min(n, perKind)] {
			out = append(out, Variant{kind, uint64(i)})
		}
	}
	for kind := Mixed; kind <= Prefix; kind++ {
		for range perKind {
			out = append(out, Variant{kind, uint64(rng.Uint32())})
		}
	}
	return out
}

// CrashClone returns a new disk with the state that a power cut at this moment leaves. m
// does not change.
func (m *Mem) CrashClone(v Variant) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	clone := &Mem{root: m.root, last: m.last, seq: m.seq, capacity: m.capacity}
	clone.apply(Op{Kind: OpPowerCut, Variant: v}, nil)
	return clone
}

// PowerCut cuts the power. Every operation then returns EIO until [Mem.PowerOn], and open
// files return it forever. The seed selects the variant; 0 drops all unsynced operations.
func (m *Mem) PowerCut(seed uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := Variant{[...]Survival{Dropped, Dropped, Kept, Torn, First, Prefix, Mixed, Mixed}[seed%8], seed / 8}
	if v.Kind == First {
		v.N %= uint64(max(1, len(m.unsynced())))
	}
	m.apply(Op{Kind: OpPowerCut, Variant: v}, nil)
	m.off = true
}

// PowerOn restores the power. End all users of the disk first, or they can open files again.
func (m *Mem) PowerOn() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.off = false
}

// DropCaches hides the changes that failed syncs have lost.
func (m *Mem) DropCaches() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.apply(Op{Kind: OpDropCaches}, nil)
}

// unsynced returns the sorted numbers of the operations that are not completely durable.
func (m *Mem) unsynced() []int {
	var out []int
	for _, n := range m.root.reachable(true) {
		for _, c := range n.pending {
			out = append(out, c.seq)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// cut computes the state after one power cut.
type cut struct {
	m    *Mem
	kind Survival
	rng  *rand.Rand
	lost map[int]bool // by the number of an operation
}

func (m *Mem) newCut(v Variant) *cut {
	c := &cut{m: m, kind: v.Kind, rng: rand.New(rand.NewPCG(v.N, uint64(m.seq))), lost: map[int]bool{}}
	for i, seq := range m.unsynced() {
		switch i := uint64(i); v.Kind {
		case Dropped:
			c.lost[seq] = true
		case First:
			c.lost[seq] = i >= v.N
		case Except:
			c.lost[seq] = i == v.N
		case Only:
			c.lost[seq] = i != v.N
		case Mixed:
			c.lost[seq] = c.rng.IntN(2) == 0
		}
	}
	return c
}

// survivor returns a new tree with the content that the cut leaves of old.
func (c *cut) survivor(old *node) *node {
	n := c.m.newNode(old.isDir())
	n.medium = old.medium.clone()
	switch {
	case old.isDir() || c.kind < Mixed || len(old.pending) == 0:
		for _, ch := range old.pending {
			if c.kind == Names {
				ch.off, ch.data = ch.end(), nil
			}
			if !c.lost[ch.seq] {
				n.medium.apply(ch)
			}
		}
	case c.kind == Prefix:
		c.applyPrefix(&n.medium, old.pending)
	default:
		c.applySectors(&n.medium, old.pending)
	}
	for _, name := range slices.Sorted(maps.Keys(n.medium.names)) {
		n.medium.names[name] = c.survivor(n.medium.names[name])
	}
	n.cache = n.medium.clone()
	return n
}

// applyPrefix applies the changes of a file in order, and stops inside a random one.
func (c *cut) applyPrefix(file *content, changes []change) {
	i := c.rng.IntN(len(changes))
	file.apply(changes[:i]...)
	last := changes[i]
	end := last.off + int64(c.rng.IntN(len(last.data)+1))
	if end < int64(len(file.data)) {
		end -= end % SectorSize
	}
	last.data = last.data[:max(0, end-last.off)]
	file.apply(last)
}

// applySectors applies random parts of the writes between two truncations of a file. Each
// sector gets its first few writes, and the length is between the old and the new one.
// Earlier writes survive completely or not at all.
func (c *cut) applySectors(file *content, changes []change) {
	for {
		i := slices.IndexFunc(changes, func(ch change) bool { return ch.truncate })
		if i < 0 {
			break
		}
		if c.lost[changes[i].seq] {
			changes = changes[:i]
			break
		}
		for _, ch := range changes[:i+1] {
			if ch.truncate || c.rng.IntN(2) == 0 {
				file.apply(ch)
			}
		}
		changes = changes[i+1:]
	}
	old := len(file.data)
	sectors := map[int64][]change{}
	for _, ch := range changes {
		file.apply(change{off: ch.end()})
		for off := ch.off; off < ch.end(); {
			s := off / SectorSize
			end := min(ch.end(), (s+1)*SectorSize)
			sectors[s] = append(sectors[s], change{off: off, data: ch.data[off-ch.off : end-ch.off]})
			off = end
		}
	}
	for _, s := range slices.Sorted(maps.Keys(sectors)) {
		file.apply(sectors[s][:c.rng.IntN(len(sectors[s])+1)]...)
	}
	if c.kind == Torn || c.rng.IntN(3) == 0 {
		file.data = file.data[:old+c.rng.IntN(len(file.data)-old+1)]
	}
}
