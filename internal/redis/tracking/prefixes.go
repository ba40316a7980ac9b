package tracking

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// prefixTable serves the clients that track all keys with a prefix (BCAST). Each prefix
// gets one message for the changes of a round of the loop, unless these are very many.
type prefixTable struct {
	byName  map[string]*prefix
	lengths []int     // of the names, ascending; may have unused ones
	entries int       // pairs of a prefix and a client
	memory  int       // of these entries, in bytes
	changed []*prefix // in this round
	bytes   int       // of the changed keys; see maxChangedBytes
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
	// maxChangedBytes is the memory at which the changed keys leave before the end of the round. Each takes
	// changedKeyBytes beside its name.
	maxChangedBytes, changedKeyBytes = 1 << 20, 64
	// maxCopiedBytes bounds the separate messages for clients with NOLOOP. Further ones get their own keys too.
	maxCopiedBytes = 8 << 20
	// prefixBytes is the memory of an entry beside its name, if no other client has that prefix.
	prefixBytes = 288
)

func memoryOfPrefixes(names ...string) (bytes int) {
	for _, name := range names {
		bytes += prefixBytes + len(name)
	}
	return bytes
}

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
	t.memory += memoryOfPrefixes(name)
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
	t.memory -= memoryOfPrefixes(tr.prefixes...)
	if t.entries == 0 {
		t.lengths = nil
	}
}

// record remembers the change of a key. skip is the client that needs no message, or nil.
func (t *prefixTable) record(key []byte, skip *Tracker) {
	for _, n := range t.lengths {
		if n > len(key) {
			break
		}
		p := t.byName[string(key[:n])]
		if p == nil {
			continue
		}
		t.bytes += changedKeyBytes + len(key)
		if p.keys == nil {
			p.keys, t.changed = make(map[string]*Tracker), append(t.changed, p)
		}
		if other, again := p.keys[string(key)]; again && other != skip {
			p.keys[string(key)] = nil
		} else {
			p.keys[string(key)] = skip
		}
	}
	if t.bytes >= maxChangedBytes {
		t.send()
	}
}

// send invalidates the changed keys.
func (t *prefixTable) send() {
	copied := 0
	for _, p := range t.changed {
		p.send(&copied)
	}
	t.changed, t.bytes = nil, 0
}

func (p *prefix) send(copied *int) {
	keys, writers := slices.Collect(maps.Keys(p.keys)), make(map[*Tracker]bool)
	for _, tr := range p.keys {
		writers[tr] = true
	}
	all := invalidation(keys...)
	for tr := range p.trackers {
		if !writers[tr] || *copied > maxCopiedBytes {
			tr.send(all)
			continue
		}
		*copied += len(all.Body)
		if others := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return p.keys[key] == tr }); len(others) > 0 {
			tr.send(invalidation(others...))
		}
	}
	p.keys = nil
}
