package pubsub

import (
	"slices"

	"diskv/internal/atomicptr"
	"diskv/internal/state/audience"
	"diskv/kv"
)

// summary is the part of a directory that most stamps need.
type summary struct {
	complete bool           // every member that is not gone has sent all its topics
	few      bool           // complete, and all is their stamp
	all      audience.Stamp // nil without subscribers
}

const (
	// fewBytes is the size of the largest stamp with all topics. Every script carries it through the log.
	fewBytes = 384
	// leastCountBytes is the size of the shortest count of a topic.
	leastCountBytes = 7
	// maxMatching bounds the steps of matching the arguments of one command against all patterns.
	maxMatching = 256 << 10
)

// summarize renews the summary. The caller holds mu.
func (d *Directory) summarize() {
	s := &summary{complete: !slices.ContainsFunc(d.peers, func(p *peer) bool { return !p.gone && !p.complete })}
	if n := len(d.channels) + len(d.patterns); n == 0 {
		s.few = s.complete
	} else if s.complete && n <= fewBytes/leastCountBytes {
		s.all = audience.Stamp{byte(audience.Complete)}
		for t, count := range d.channels {
			s.all = audience.AppendCount(s.all, t, count)
		}
		for pattern, count := range d.patterns {
			s.all = audience.AppendCount(s.all, audience.Topic{Kind: audience.Pattern, ID: pattern}, count)
		}
		s.few = len(s.all) <= fewBytes
	}
	atomicptr.Store(&d.summary, s)
}

// Stamp stamps a command of an active directory. refusable allows the store to undo the command for a missing
// count; otherwise it guesses 1. Stamp waits for nobody, and its work is bounded.
func (d *Directory) Stamp(c *kv.Command, refusable bool) {
	s := atomicptr.Load(&d.summary)
	if s.few {
		c.Counts = s.all
		return
	}
	c.Audience, c.Counts = kv.FullAudience, audience.Stamp{0}
	if refusable {
		c.Counts[0] = byte(audience.Refusable)
	}
	if s.complete || !refusable {
		d.countLikelyChannels(c)
	}
}

// Learn notes the channels that the stamp of a script has lacked, so that the stamps of its next calls have them.
func (d *Directory) Learn(c *kv.Command, lacked []audience.Uncounted) { d.habits.learn(c.Args, lacked) }

// countLikelyChannels adds the channels among the arguments to a stamp, and those that its script usually builds from them.
// It stops when the patterns would take too long.
func (d *Directory) countLikelyChannels(c *kv.Command) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	steps := 0
	for _, arg := range c.Args {
		if len(arg) > audience.MaxArgument {
			continue
		}
		t := audience.TopicOf(audience.Channel, arg)
		count := d.channels[t] + d.countMatching(arg, &steps)
		if steps > maxMatching {
			return
		}
		if count > 0 {
			c.Counts = audience.AppendCount(c.Counts, t, count)
		}
		t.Kind = audience.ShardChannel
		if d.channels[t] > 0 {
			c.Counts = audience.AppendCount(c.Counts, t, d.channels[t])
		}
	}
	c.Counts[0] |= byte(audience.OfArguments)
	for _, r := range d.habits.of(c.Args) {
		name, fits := r.channel(c.Args)
		if !fits {
			continue
		}
		t := audience.TopicOf(r.kind, name)
		count := d.channels[t]
		if r.kind == audience.Channel {
			count += d.countMatching(name, &steps)
		}
		if steps > maxMatching {
			return
		}
		c.Counts = audience.AppendCount(c.Counts, t, count)
	}
}

// countMatching returns the subscribers of the patterns that a channel matches, and adds its work to steps. The result has
// no meaning once these exceed maxMatching.
func (d *Directory) countMatching(channel []byte, steps *int) (count int64) {
	for pattern := range d.index.candidates(channel) {
		*steps += (1 + len(pattern)) * (1 + len(channel))
		if *steps > maxMatching {
			return 0
		}
		if kv.Match(pattern, channel) {
			count += d.patterns[string(pattern)]
		}
	}
	return count
}
