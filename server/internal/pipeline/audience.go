package pipeline

import (
	"math/rand/v2"
	"slices"

	"diskv/internal/redis/verdict"
	"diskv/internal/state/audience"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/route"
)

// A command that is refused for a missing count is sent again with that count. If it is refused twice, it probably takes its channel from
// data that others change. Only the counts of all topics are sure to cover its next run, but they may be large. So a script first looks ahead.
const (
	// cheapStamp is the size of the counts of all topics up to which looking ahead does not pay, and maxStamp their largest size.
	cheapStamp, maxStamp = 4 << 10, 2 << 20
	// recountsAhead is the number of repetitions after which a script that looks ahead gets all counts.
	recountsAhead = 4
	// maxRecounts is the number of repetitions after which a command fails, because all counts are too large.
	maxRecounts = 8
)

var errUncountable = []byte("-" + verdict.Uncountable + "\r\n")

// stampAudience gives a script, or a command that may publish through the log, the numbers of subscribers. Pollers call it,
// so it must not block.
func (r *resolver) stampAudience(req *command.Request) {
	view := r.member.Router.View()
	switch {
	case r.session.Tx.Open:
	case !req.Write && req.Spec.RunsScript() && !countsOtherGroups(view):
		req.StampedAt = r.member.Subscribers.Directory.Version()
		r.member.Subscribers.Directory.StampQuery(&req.Command)
	case !req.MayPublish():
	case countsOtherGroups(view) && req.Spec.Flags&kv.PubSub == 0:
		req.Command.Audience, req.Command.Counts = kv.FullAudience, audience.Stamp{byte(audience.Refusable)} // only foresee and recount ask the other groups
		req.CountsFirst = r.member.Subscribers.Directory.SpendCredit(&req.Command)
	default:
		req.StampedAt = r.member.Subscribers.Directory.Version()
		r.member.Subscribers.Directory.Stamp(&req.Command, true)
	}
	if counts := req.Command.Counts; counts.Has(audience.Refusable) {
		req.Command.Counts = counts.WithSeed(rand.Uint64())
	}
}

// beginCall makes new subscriptions wait for the batch, if a request for this member has counts, and renews those. [pubsub.Calls] has the reason.
func (b *batch) beginCall(req *command.Request) {
	if req.StampedAt == 0 && req.Command.Counts == nil {
		return
	}
	if b.call == 0 {
		b.call = b.member.Subscribers.Directory.Calls.Begin()
	}
	if req.Encoded == nil {
		b.member.renewCounts(req)
	}
}

func (b *batch) endCall() {
	if b.call != 0 {
		b.member.Subscribers.Directory.Calls.End(b.call)
		b.call = 0
	}
}

// renewCounts stamps a request again, and returns true, if a subscription has changed since its last stamp.
func (m *Member) renewCounts(req *command.Request) (renewed bool) {
	directory := m.Subscribers.Directory
	if req.StampedAt == 0 || req.StampedAt == directory.Version() {
		return false
	}
	req.StampedAt = directory.Version()
	if req.Write {
		directory.Restamp(&req.Command)
	} else {
		directory.StampQuery(&req.Command)
	}
	return true
}

// restamp renews the counts of writes whose batch has waited, because a subscription waits for it only briefly. It runs on the event
// loop, before the writes get their order.
func (b *batch) restamp(part []request) {
	for i := range part {
		req := &part[i]
		if req.kind != writes || req.given != nil || req.recounts > 0 || req.foreseen {
			continue
		}
		if renewed := b.member.renewCounts(&req.Request); renewed {
			req.Encoded = b.encode(&req.Command, req.Command.Size())
		}
	}
}

// countsOtherGroups reports whether the subscribers of other groups count. The directory knows only its own group.
func countsOtherGroups(view *route.View) bool { return view.ClusterScope && !view.SoleGroup() }

// lacksCounts reports whether the store has undone a request for a channel that its stamp does not have.
func (req *request) lacksCounts() bool {
	return req.Command.Counts.Has(audience.Refusable) && audience.IsRefusal(req.reply)
}

// recount adds the missing counts to such a request, which the caller submits again with the later ones.
func (e *executor) recount(req *request, later []request) {
	req.recounts++
	seed, seeded := req.Command.Counts.Seed()
	req.Command.Counts = e.nextStamp(req)
	if seeded {
		req.Command.Counts = req.Command.Counts.WithSeed(seed)
	}
	req.reply = nil
	req.Encoded = req.Command.Append(nil)
	e.foresee(later)
}

// foresee adds the channels that their scripts usually build to the stamps of requests that have not run. Otherwise each call
// in a pipeline would be refused in turn, and cost a slot of its own. Before the first run of a batch, it takes only those with CountsFirst.
func (e *executor) foresee(reqs []request) {
	var channels []audience.Uncounted
	var owners []*request // of each channel
	for i := range reqs {
		req := &reqs[i]
		isDue := req.outcome == replica.Deferred || req.outcome == 0 && req.CountsFirst
		if req.foreseen || req.kind != writes || !isDue || req.given != nil || !req.Command.Counts.Has(audience.Refusable) {
			continue
		}
		for _, channel := range e.member.Subscribers.Directory.UsualChannels(&req.Command) {
			channels = append(channels, channel)
			owners = append(owners, req)
			req.foreseen = true
		}
	}
	if len(channels) == 0 {
		return
	}
	counts := e.member.countReceivers(channels)
	for i := 0; i < len(owners); {
		req := owners[i]
		b := audience.Extend(slices.Clone(req.Command.Counts))
		for ; i < len(owners) && owners[i] == req; i++ {
			b.Add(audience.TopicOf(channels[i].Kind, channels[i].Name), counts[i])
		}
		req.Command.Counts = b.Stamp
		req.Encoded = req.Command.Append(nil)
	}
}

// countReceivers returns the receivers of channels, in all groups that count.
func (m *Member) countReceivers(channels []audience.Uncounted) []audience.Receivers {
	counts := m.Subscribers.Directory.Count(channels, m.Broker.Match)
	if countsOtherGroups(m.Router.View()) {
		m.countInOtherGroups(channels, counts)
	}
	return counts
}

// nextStamp returns the stamp for the next attempt of a refused request.
func (e *executor) nextStamp(req *request) audience.Stamp {
	looksAhead := e.member.paysToLookAhead(req)
	if looksAhead && req.recounts == recountsAhead+1 || !looksAhead && req.recounts > 1 {
		if all := e.member.completeStamp(); all != nil {
			return all
		}
	}
	channels := audience.ReadRefusal(req.reply)
	counts := e.member.countReceivers(channels)
	e.member.Subscribers.Directory.Learn(&req.Command, channels)
	b := audience.Extend(slices.Clone(req.Command.Counts))
	for i, channel := range channels {
		b.Add(audience.TopicOf(channel.Kind, channel.Name), counts[i])
	}
	if looksAhead {
		b.Stamp[0] |= byte(audience.LooksAhead)
	}
	return b.Stamp
}

// paysToLookAhead reports whether a request can look ahead, and the counts of all topics would cost more. It may wait for a member that has just come.
func (m *Member) paysToLookAhead(req *request) bool {
	if !req.Spec.RunsScript() {
		return false
	}
	if countsOtherGroups(m.Router.View()) {
		return true
	}
	all := m.Subscribers.Directory.CompleteStamp(cheapStamp)
	return all == nil
}

// completeStamp returns a stamp with the topics of all groups that count, or nil if they are too many.
func (m *Member) completeStamp() audience.Stamp {
	all := m.Subscribers.Directory.CompleteStamp(maxStamp)
	if all == nil || !countsOtherGroups(m.Router.View()) {
		return all
	}
	others := m.Router.Answering(m.Router.OtherGroups())
	patterns, _ := m.patternsAt(others)
	for pattern, subscribers := range patterns {
		all = audience.AppendCount(all, audience.TopicOf(audience.Pattern, []byte(pattern)), subscribers) // adds to this group's count
	}
	var channels []audience.Uncounted
	for _, names := range m.Router.AskMembers(others, command.Args("PUBSUB", "CHANNELS")) {
		for _, name := range names.Elems {
			channels = append(channels, audience.Uncounted{Kind: audience.Channel, Name: name.Str})
		}
	}
	if len(all)+audience.ChannelCountBytes*len(channels) > maxStamp {
		return nil
	}
	for i, receivers := range m.countReceivers(channels) {
		all = audience.AppendCount(all, audience.TopicOf(audience.Channel, channels[i].Name), receivers.Direct) // replaces this group's count
	}
	return all
}
