package deletions

import (
	"bytes"
	"slices"
	"strings"
)

// A run also has the rightful deletions of an application on the same host, or even on the same connection. What makes it a mass
// deletion is its keys. So each write joins a part of the run by the family of its keys, and the announcement names only
// the parts that have lost many. A write is never divided, because half of a transaction is a state that never existed.

const (
	maxParts = 32
	// fewWrites is the most writes that a person types in one run.
	fewWrites = 10
	// separators end the words of a name.
	separators = ":_-./|#"
)

// pattern matches the names with a prefix, any bytes, and a suffix. The suffix is a whole last word, as in user:*cart.
type pattern struct{ prefix, suffix string }

// nameOf returns the start of a key that a pattern may have, and whether that is all of it. No argument of a program has a zero byte.
func nameOf(key []byte) (name []byte, whole bool) {
	name, _, _ = bytes.Cut(key[:min(len(key), familyBytes)], []byte{0})
	return name, len(name) == len(key)
}

// patternOf returns the narrowest pattern for a result of [nameOf].
func patternOf(name string, whole bool) pattern {
	last := strings.LastIndexByte(name, ':') + 1
	if !whole || last == 0 {
		return pattern{prefix: name}
	}
	return pattern{name[:last], name[last:]}
}

// union returns the narrowest pattern that covers both.
func (p pattern) union(q pattern) pattern {
	n := commonPrefix(p.prefix, q.prefix)
	if p.suffix != q.suffix {
		return pattern{prefix: p.prefix[:n]}
	}
	return pattern{p.prefix[:n], p.suffix}
}

func (p pattern) covers(q pattern) bool { return p.union(q) == p }

// hasStem reports whether the prefix is more than a letter or two that names share by chance.
func (p pattern) hasStem() bool {
	return len(p.prefix) >= shortestStem || strings.ContainsAny(p.prefix, separators)
}

var globEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`, `<`, `[<]`)

// String returns the pattern as KEYS takes it.
func (p pattern) String() string {
	return globEscaper.Replace(p.prefix) + "*" + globEscaper.Replace(p.suffix)
}

// kindOf refines the family of a name. The number of its segments tells user:7 from user:7:3f9a, and its ending tells it from
// user:7.lock. Without a colon, the first words tell order_3f9a from session_c07e.
func kindOf(name []byte) uint64 {
	colons := bytes.Count(name, []byte{':'})
	sum := hash(familyHash(name), endingOf(name)) + uint64(colons)
	if colons > 0 {
		return sum
	}
	start := name[:span(name, false)]
	return hash(sum, start[:bytes.LastIndexAny(start, separators)+1])
}

// endingOf returns what follows the number in the last segment of a name, if that is a separator and a word.
func endingOf(name []byte) []byte {
	rest := name[bytes.LastIndexByte(name, ':')+1:]
	rest = rest[span(rest, false):]
	rest = rest[span(rest, true):]
	if len(rest) <= shortestStem || strings.IndexByte(separators, rest[0]) < 0 {
		return nil
	}
	if slices.ContainsFunc(rest[1:], func(b byte) bool { return b < 'a' || b > 'z' }) {
		return nil
	}
	return rest
}

// class has what the writes of a part have in common, besides the names of their keys.
type class struct {
	batches bool      // each has deleted more keys than a job or a logout has
	heavy   bool      // each has deleted a few keys that would be large in a small store
	place   databases // none for deleters, because a loop over all databases is one mistake
}

func classOf(write *Write, e *Effect) class {
	c := class{batches: e.deleted() > keysPerJob, heavy: e.deleted() < fewKeys && e.deletesBytes(fewBytes)}
	if !write.Client.IsDeleter() {
		c.place = e.dbs
	}
	return c
}

// part has the writes of a run whose keys are mostly of one family.
type part struct {
	writes
	class
	pattern pattern // each write has deleted a key that matches it
	shape   shape   // the same, but narrower
	kind    uint64  // see [kindOf]
	lost    int64   // the keys of those writes for which no new ones had made up
	large   bool    // it has the deletion of a large collection
	merged  bool    // it has all families that its pattern covers
}

// parts has at most maxParts.
type parts []part

// of finds or adds the part for a write that has deleted a key. Heavy keys share a part only if their names begin alike.
// The data shrinks while a loop deletes queues, so its first ones may not count as large, although the later ones do.
func (ps *parts) of(name []byte, whole bool, c class) *part {
	key, kind := patternOf(string(name), whole), kindOf(name)
	for i := range *ps {
		p := &(*ps)[i]
		alike := p.kind == kind && p.class == c && (!c.heavy || p.pattern.union(key).hasStem())
		if p.merged && p.pattern.covers(key) || !p.merged && alike {
			p.pattern = p.pattern.union(key)
			p.shape.add(string(name), whole)
			return p
		}
	}
	if len(*ps) == maxParts {
		ps.merge()
		return ps.of(name, whole, c)
	}
	kept := string(name) // a copy, so that key can stay on the stack
	*ps = append(*ps, part{pattern: patternOf(kept, whole), shape: shapeOf(kept, whole), kind: kind, class: c})
	return &(*ps)[len(*ps)-1]
}

// merge joins the parts that share the most text in whole words. Ids without digits, as in user:ann:cart, make countless families.
func (ps *parts) merge() {
	joint := part{merged: true}
	for i := range *ps {
		for j := range i {
			shared := (*ps)[i].pattern.union((*ps)[j].pattern)
			shared.prefix = shared.prefix[:strings.LastIndexAny(shared.prefix, separators)+1]
			if len(shared.prefix)+len(shared.suffix) > len(joint.pattern.prefix)+len(joint.pattern.suffix) {
				joint.pattern = shared
			}
		}
	}
	var rest parts
	for _, p := range *ps {
		if !joint.pattern.covers(p.pattern) {
			rest = append(rest, p)
			continue
		}
		if joint.count == 0 {
			joint.shape = p.shape
		}
		joint.shape = joint.shape.union(p.shape)
		joint.join(&p.writes)
		joint.lost += p.lost
		joint.large = joint.large || p.large
	}
	*ps = append(rest, joint)
}

// weight ranks a part by its loss.
func (p *part) weight() int64 {
	if p.large {
		return max(p.lost, share*fewKeys)
	}
	return p.lost
}

// mass returns the writes that make up a mass deletion, and their patterns. There is none if their names have no common shape or prefix.
//
// It has the part with the largest loss. Another one must be more loss than turnover. It needs fewKeys or a tenth of the largest
// loss, and a large loss of its own if its connections tell it apart.
func (ps parts) mass(largeLoss int64, deleters bool) (sum writes, patterns []string) {
	lead := &ps[0]
	for i := range ps {
		if ps[i].weight() > lead.weight() {
			lead = &ps[i]
		}
	}
	var named, rest []*part
	for i := range ps {
		p := &ps[i]
		needed := min(fewKeys, lead.weight()/share)
		if lead.count > fewWrites && lead.isApartFrom(&p.writes) {
			needed = largeLoss
		}
		if p == lead || p.large || p.lost >= needed && !p.isTurnover() {
			sum.join(&p.writes)
			named = append(named, p)
		} else {
			rest = append(rest, p)
		}
	}
	if sum.count == 1 && (lead.large || sum.keys >= largeLoss) {
		return sum, nil
	}
	all := slices.Clone(named)
	dbs, pool := sum.dbs, !sum.areOfOneSocket()
	for _, p := range rest {
		if pool && dbs.isOne() && p.place.isOne() && p.place != dbs { // --db keeps it out
			continue
		}
		apart := sum.count > 1 && sum.isApartFrom(&p.writes) // one write tells nothing about its connections
		belongs := slices.ContainsFunc(named, p.belongsTo) || deleters && slices.ContainsFunc(named, p.isScannedWith)
		if !apart && belongs {
			sum.join(&p.writes)
			all = append(all, p)
		}
	}
	return sum, widest(all)
}

// belongsTo reports whether the pattern of another part cannot keep this one out, or this one is the rest of its batches.
// A loop over many keys also has those of the same kind that only differ in size.
func (p *part) belongsTo(other *part) bool {
	otherSize := !other.large && (other.heavy || p.heavy)
	return other.covers(p) || other.kind == p.kind && (other.batches || otherSize)
}

// isScannedWith reports whether a shell loop over the prefix of another part explains this one, as user:* does user:7:cart.
func (p *part) isScannedWith(other *part) bool {
	return other.pattern.hasStem() && other.pattern.covers(p.pattern) && !p.isTurnover()
}

// isTurnover reports whether new keys have replaced most of the deleted ones.
func (p *part) isTurnover() bool { return 2*p.lost < p.keys }

// covers reports whether the text of the part matches all names of another one.
func (p *part) covers(other *part) bool {
	if p.shape == nil {
		return p.pattern.covers(other.pattern)
	}
	return p.shape.covers(other.shape)
}

// text returns the narrowest value of --deleted for the part.
func (p *part) text() string {
	if p.shape == nil {
		return p.pattern.String()
	}
	return p.shape.String()
}

// widest returns the texts of the parts that no other one covers, and nothing if one matches all names.
func widest(all []*part) (texts []string) {
	var kept []*part
	for _, p := range all {
		if !slices.ContainsFunc(kept, func(wider *part) bool { return wider.covers(p) }) {
			kept = append(slices.DeleteFunc(kept, p.covers), p)
		}
	}
	for _, p := range kept {
		texts = append(texts, p.text())
	}
	if slices.Contains(texts, "*") {
		return nil
	}
	slices.Sort(texts)
	return texts
}
