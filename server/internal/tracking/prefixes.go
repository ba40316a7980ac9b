package tracking

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// prefixTable serves the clients that track all keys with a prefix (BCAST). Each prefix
// gets at most one message in a round of the loop.
type prefixTable struct {
	byName  map[string]*prefix
	lengths []int     // of the names, ascending; may have unused ones
	entries int       // pairs of a prefix and a client
	changed []*prefix // in this round
	work    int       // of this round; see maxPrefixWork
}

type prefix struct {
	trackers map[*Tracker]struct{}
	// keys have changed in this round. The value is the NOLOOP client that alone has
	// changed the key, or nil.
	keys map[string]*Tracker
}

const (
	// maxPrefix bounds the bytes of a prefix, maxOwnPrefixes the prefixes of one client,
	// and maxPrefixes those of all clients.
	maxPrefix, maxOwnPrefixes, maxPrefixes = 256, 16_384, 100_000
	// maxPrefixWork bounds the time and the memory of one round. Its unit is one hashed or
	// copied byte, and a step costs stepWork more. Above it, all keys become invalid.
	maxPrefixWork, stepWork = 8 << 20, 64
)

// CheckPrefixes returns the error for new prefixes of a client, or an empty string.
func (tr *Tracker) CheckPrefixes(added []string) (refusal string) {
	if len(tr.prefixes)+len(added) > maxOwnPrefixes || slices.ContainsFunc(added, func(a string) bool { return len(a) > maxPrefix }) {
		return fmt.Sprintf("ERR a client can track %d prefixes of %d bytes at most", maxOwnPrefixes, maxPrefix)
	}
	// If any two overlap, two neighbours in sorted order do.
	all := slices.Sorted(slices.Values(slices.Concat(tr.prefixes, added)))
	for i := 1; i < len(all); i++ {
		if strings.HasPrefix(all[i], all[i-1]) {
			return tr.overlap(added, all[i-1], all[i])
		}
	}
	return ""
}

// overlap returns the error for two overlapping prefixes. It begins with the first added one.
func (tr *Tracker) overlap(added []string, a, b string) string {
	if first := slices.IndexFunc(added, func(p string) bool { return p == a || p == b }); added[first] != a {
		a, b = b, a
	}
	other := "another provided"
	if slices.Contains(tr.prefixes, b) {
		other = "an existing"
	}
	return fmt.Sprintf("ERR Prefix '%s' overlaps with %s prefix '%s'. Prefixes for a single client must not overlap.", a, other, b)
}

func (t *prefixTable) add(tr *Tracker, name string) {
	if t.byName[name] == nil {
		t.byName[name] = &prefix{trackers: make(map[*Tracker]struct{})}
	}
	if i, found := slices.BinarySearch(t.lengths, len(name)); !found {
		t.lengths = slices.Insert(t.lengths, i, len(name))
	}
	t.byName[name].trackers[tr] = struct{}{}
	tr.prefixes = append(tr.prefixes, name)
	t.entries++
}

func (t *prefixTable) remove(tr *Tracker) {
	for _, name := range tr.prefixes {
		p := t.byName[name]
		delete(p.trackers, tr)
		if len(p.trackers) == 0 {
			delete(t.byName, name)
		}
	}
	t.entries -= len(tr.prefixes)
	if t.entries == 0 {
		t.lengths = nil
	}
}

// spend counts a step, and reports whether the round can afford it.
func (t *prefixTable) spend(bytes int) bool {
	t.work += stepWork + bytes
	return t.work <= maxPrefixWork
}

// note records the change of a key. skip is the client that needs no message, or nil.
func (t *prefixTable) note(key []byte, skip *Tracker) {
	for _, n := range t.lengths {
		if n > len(key) || !t.spend(n) {
			return
		}
		p := t.byName[string(key[:n])]
		if p == nil || !t.spend(len(key)) {
			continue
		}
		if p.keys == nil {
			p.keys, t.changed = make(map[string]*Tracker), append(t.changed, p)
		}
		if other, again := p.keys[string(key)]; again && other != skip {
			p.keys[string(key)] = nil
		} else {
			p.keys[string(key)] = skip
		}
	}
}

// send ends a round. It returns false if the round had too many changes to name them.
func (t *prefixTable) send() bool {
	for _, p := range t.changed {
		if t.spend(stepWork * len(p.trackers)) {
			t.sendKeys(p)
		}
		p.keys = nil
	}
	complete := t.work <= maxPrefixWork
	t.changed, t.work = nil, 0
	return complete
}

func (t *prefixTable) sendKeys(p *prefix) {
	keys, writers := slices.Collect(maps.Keys(p.keys)), make(map[*Tracker]bool)
	for _, tr := range p.keys {
		writers[tr] = true
	}
	all := invalidation(keys...)
	for tr := range p.trackers {
		if !writers[tr] {
			tr.send(all)
		} else if t.spend(len(all.Body) + len(keys)*stepWork/8) {
			if others := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return p.keys[key] == tr }); len(others) > 0 {
				tr.send(invalidation(others...))
			}
		}
	}
}
