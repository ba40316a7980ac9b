package redis

import (
	"maps"
	"slices"
)

// prefixTable serves the clients that track all keys with a prefix (BCAST). Each prefix
// gets one message for each round of the loop, to which the table belongs.
type prefixTable struct {
	byName  map[string]*prefix
	lengths []int     // of the names, ascending; may have unused ones
	entries int       // pairs of a prefix and a client
	changed []*prefix // in this round
	work    int       // of this round; see maxPrefixWork
}

type prefix struct {
	trackers map[*tracker]struct{}
	// keys have changed in this round. The value is the NOLOOP client that alone has
	// changed the key, or nil.
	keys map[string]*tracker
}

const (
	// maxPrefix bounds the bytes of a prefix, maxOwnPrefixes the prefixes of one client,
	// and maxPrefixes those of all clients.
	maxPrefix, maxOwnPrefixes, maxPrefixes = 256, 1024, 100_000
	// maxPrefixWork bounds the time and the memory of one round. Its unit is one hashed or
	// copied byte, and a step costs stepWork more. Above it, all keys become invalid.
	maxPrefixWork, stepWork = 8 << 20, 64
)

func (t *prefixTable) add(tr *tracker, name string) {
	if t.byName[name] == nil {
		t.byName[name] = &prefix{trackers: make(map[*tracker]struct{})}
	}
	if i, found := slices.BinarySearch(t.lengths, len(name)); !found {
		t.lengths = slices.Insert(t.lengths, i, len(name))
	}
	t.byName[name].trackers[tr] = struct{}{}
	tr.prefixes = append(tr.prefixes, name)
	t.entries++
}

func (t *prefixTable) remove(tr *tracker) {
	for _, name := range tr.prefixes {
		p := t.byName[name]
		if delete(p.trackers, tr); len(p.trackers) == 0 {
			delete(t.byName, name)
		}
	}
	if t.entries -= len(tr.prefixes); t.entries == 0 {
		t.lengths = nil
	}
}

// spend counts a step, and reports whether the round can afford it.
func (t *prefixTable) spend(bytes int) bool {
	t.work += stepWork + bytes
	return t.work <= maxPrefixWork
}

// note records the change of a key. skip is the client that needs no message, or nil.
func (t *prefixTable) note(key []byte, skip *tracker) {
	for _, n := range t.lengths {
		if n > len(key) || !t.spend(n) {
			return
		}
		p := t.byName[string(key[:n])]
		if p == nil || !t.spend(len(key)) {
			continue
		}
		if p.keys == nil {
			p.keys, t.changed = make(map[string]*tracker), append(t.changed, p)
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
	keys, writers := slices.Collect(maps.Keys(p.keys)), make(map[*tracker]bool)
	for _, tr := range p.keys {
		writers[tr] = true
	}
	all := invalidation(keys...)
	for tr := range p.trackers {
		if !writers[tr] {
			tr.send(all)
		} else if t.spend(len(all.body) + len(keys)*stepWork/8) {
			if others := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return p.keys[key] == tr }); len(others) > 0 {
				tr.send(invalidation(others...))
			}
		}
	}
}
