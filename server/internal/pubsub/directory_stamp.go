package pubsub

import (
	"slices"
	"time"

	"diskv/internal/state/audience"
	"diskv/kv"
)

// summary is the part of a directory that most stamps need.
type summary struct {
	version  uint32         // differs from that of each recent one, and from 0
	complete bool           // every member that is not gone has sent all its topics
	few      bool           // complete, and all is their stamp
	all      audience.Stamp // nil without subscribers
	until    time.Duration  // see [Directory.trustedUntil]
}

// noSummary knows no count.
var noSummary summary

const (
	// fewBytes is the size of the largest stamp with all topics that every script carries through the log.
	fewBytes = 384
	// leastCountBytes is the size of the shortest count of a topic.
	leastCountBytes = 7
	// maxMatching bounds the steps of matching the arguments of one command against all patterns.
	maxMatching = 256 << 10
)

// summarize renews the summary. The caller holds mu.
func (d *Directory) summarize() {
	s := &summary{complete: !slices.ContainsFunc(d.peers, func(p *peer) bool { return !p.gone && !p.complete })}
	s.version = 1
	if last := d.summary.Load(); last != nil {
		s.version = max(last.version+1, 1)
	}
	s.until = d.trustedUntil()
	if n := len(d.channels) + len(d.patterns); n == 0 {
		s.few = s.complete
	} else if s.complete && n <= fewBytes/leastCountBytes {
		s.all = d.allTopics()
		s.few = len(s.all) <= fewBytes
	}
	d.summary.Store(s)
}

// allTopics returns a stamp with all topics. The caller holds mu.
func (d *Directory) allTopics() audience.Stamp {
	all := audience.Stamp{byte(audience.Complete)}
	for t, count := range d.channels {
		all = audience.AppendCount(all, t, count)
	}
	for pattern, count := range d.patterns {
		all = audience.AppendCount(all, audience.Topic{Kind: audience.Pattern, ID: pattern}, count)
	}
	return all
}

// CompleteStamp returns a stamp with all topics, or nil if their counts exceed some bytes. It may wait for a member that has just come.
func (d *Directory) CompleteStamp(most int) audience.Stamp {
	d.awaitCounts()
	return d.allTopicsWithin(most)
}

func (d *Directory) allTopicsWithin(most int) audience.Stamp {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if len(d.channels)+len(d.patterns) > most/leastCountBytes {
		return nil
	}
	size := audience.ChannelCountBytes * len(d.channels)
	for pattern := range d.patterns {
		size += leastCountBytes + len(pattern)
	}
	if size > most {
		return nil
	}
	return d.allTopics()
}

// Stamp stamps a command. refusable allows the store to undo the command for a missing
// count; otherwise it guesses 1. Stamp waits for nobody, and its work is bounded.
func (d *Directory) Stamp(c *kv.Command, refusable bool) {
	if s := d.summaryFor(refusable); s.few {
		c.Counts = s.all
	} else {
		d.stampLikely(c, s, refusable)
	}
}

// summaryFor returns the summary, but no outdated one for a command that can get its counts later.
func (d *Directory) summaryFor(refusable bool) *summary {
	s := d.summary.Load()
	if refusable && d.link.Uptime() >= s.until {
		return &noSummary
	}
	return s
}

// stampLikely is Stamp with the channels that a command will probably use.
func (d *Directory) stampLikely(c *kv.Command, s *summary, refusable bool) {
	c.Audience, c.Counts = kv.FullAudience, audience.Stamp{0}
	if refusable {
		c.Counts[0] = byte(audience.Refusable)
	}
	if s.complete || !refusable {
		b := audience.Builder{Stamp: c.Counts}
		d.countLikelyChannels(&b, c.Args)
		c.Counts = b.Stamp
	}
}

// Version returns a number that changes with the counts. It is never 0.
func (d *Directory) Version() uint32 { return d.summary.Load().version }

// Restamp gives a command the present counts, after [Directory.Stamp] with refusable. The stamp keeps its kind, because the writes
// behind the command rely on whether the store may undo it. So it stays as it is if it has all topics, and they have become too many.
func (d *Directory) Restamp(c *kv.Command) {
	const mostBytes = 64 << 10
	switch s := d.summaryFor(true); {
	case c.Counts.Has(audience.Refusable):
		seed, seeded := c.Counts.Seed()
		d.stampLikely(c, s, true)
		if seeded {
			c.Counts = c.Counts.WithSeed(seed)
		}
	case s.few:
		c.Counts = s.all
	default:
		if all := d.allTopicsWithin(mostBytes); all != nil {
			c.Counts = all
		}
	}
}

// noTopics is the stamp of a group without subscribers.
var noTopics = audience.Stamp{byte(audience.Complete)}

// StampQuery is [Directory.Stamp] for a script that only reads, and may call PUBSUB NUMSUB. Outside the log, a missing
// stamp does not mean that there are no subscribers.
func (d *Directory) StampQuery(c *kv.Command) {
	d.Stamp(c, false)
	if c.Counts == nil {
		c.Counts = noTopics
	}
}

// Learn notes the channels that the stamp of a script has lacked, so that the stamps of its next calls have them.
func (d *Directory) Learn(c *kv.Command, lacked []audience.Uncounted) { d.habits.learn(c.Args, lacked) }

// SpendCredit counts a call of a script, and returns true if that will probably publish to its [Directory.UsualChannels].
func (d *Directory) SpendCredit(c *kv.Command) bool { return d.habits.spendCredit(c.Args) }

// UsualChannels returns the channels that the script of a command usually builds from its arguments.
func (d *Directory) UsualChannels(c *kv.Command) (channels []audience.Uncounted) {
	for _, r := range d.habits.of(c.Args) {
		if name, fits := r.channel(c.Args); fits {
			channels = append(channels, audience.Uncounted{Kind: r.kind, Name: name})
		}
	}
	return channels
}

// countLikelyChannels adds the channels among the arguments to a stamp, and those that its script usually builds from them.
// Each part stops when the patterns would take too long.
func (d *Directory) countLikelyChannels(b *audience.Builder, args [][]byte) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	d.countArguments(b, args)
	d.countUsualChannels(b, args)
}

func (d *Directory) countArguments(b *audience.Builder, args [][]byte) {
	steps := 0
	for _, arg := range args {
		if len(arg) > audience.MaxArgument {
			continue
		}
		t := audience.TopicOf(audience.Channel, arg)
		receivers := d.receiversOf(t, arg, &steps)
		if steps > maxMatching {
			return
		}
		if receivers.Any() {
			b.Add(t, receivers)
		}
		t.Kind = audience.ShardChannel
		if d.channels[t] > 0 {
			b.Add(t, audience.Receivers{Direct: d.channels[t]})
		}
	}
	b.Stamp[0] |= byte(audience.OfArguments)
}

func (d *Directory) countUsualChannels(b *audience.Builder, args [][]byte) {
	steps := 0
	for _, r := range d.habits.of(args) {
		name, fits := r.channel(args)
		if !fits {
			continue
		}
		t := audience.TopicOf(r.kind, name)
		receivers := d.receiversOf(t, name, &steps)
		if steps > maxMatching {
			return
		}
		b.Add(t, receivers)
	}
}

// receiversOf returns the receivers of the channel with a topic, and adds its work to steps. The result has
// no meaning once these exceed maxMatching.
func (d *Directory) receiversOf(t audience.Topic, channel []byte, steps *int) audience.Receivers {
	receivers := audience.Receivers{Direct: d.channels[t]}
	if t.Kind != audience.Channel {
		return receivers
	}
	for pattern := range d.index.candidates(channel) {
		*steps += (1 + len(pattern)) * (1 + len(channel))
		if *steps > maxMatching {
			break
		}
		if kv.Match(pattern, channel) {
			receivers.AddPattern(pattern, d.patterns[string(pattern)])
		}
	}
	return receivers
}
