package audience

// Builder adds the counts of channels to a stamp that is not [Complete].
//
// PUBLISH counts the subscribers of patterns, and PUBSUB NUMSUB does not. So the stamp lists the patterns that match its
// channels, each of them once, and a channel's count has only its own subscribers.
type Builder struct {
	Stamp  Stamp
	listed map[string]struct{} // the patterns in Stamp
}

// maxListed bounds the patterns of such a stamp, because each PUBLISH pays for a match with all of them.
const maxListed = 128

// Extend returns a builder that appends to a valid stamp.
func Extend(stamp Stamp) *Builder {
	b := &Builder{Stamp: stamp, listed: map[string]struct{}{}}
	_ = ReadCounts(stamp.counts(), func(kind Kind, id []byte, _ int64) {
		if kind == Pattern {
			b.listed[string(id)] = struct{}{}
		}
	})
	return b
}

// Receivers has the subscribers that a message to one channel reaches.
type Receivers struct {
	Direct    int64            // of the channel itself
	ByPattern map[string]int64 // of each pattern that matches it
}

// AddPattern counts subscribers of a matching pattern.
func (r *Receivers) AddPattern(pattern []byte, subscribers int64) {
	if r.ByPattern == nil {
		r.ByPattern = map[string]int64{}
	}
	r.ByPattern[string(pattern)] += subscribers
}

// Any reports whether the channel has a receiver.
func (r *Receivers) Any() bool { return r.Direct > 0 || len(r.ByPattern) > 0 }

// Add adds a channel. Patterns that no longer fit the list count as the channel, which keeps the reply to PUBLISH exact.
func (b *Builder) Add(channel Topic, r Receivers) {
	count := r.Direct
	for pattern, subscribers := range r.ByPattern {
		if _, listed := b.listed[pattern]; listed {
			continue
		}
		if len(b.listed) >= maxListed {
			count += subscribers
			continue
		}
		if b.listed == nil {
			b.listed = map[string]struct{}{}
		}
		b.listed[pattern] = struct{}{}
		b.Stamp = AppendCount(b.Stamp, Topic{Pattern, pattern}, subscribers)
	}
	b.Stamp = AppendCount(b.Stamp, channel, count)
}
