package pipeline

import (
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/kv"
	"diskv/server/internal/command"
)

// maxRecounts is the number of times that a command is sent again with further counts of subscribers.
const maxRecounts = 3

// stampAudience gives a command that may publish through the log the numbers of subscribers. Pollers call it,
// so it must not block.
func (r *resolver) stampAudience(req *command.Request) {
	view := r.member.Router.View()
	last := !r.conn.In.Partial() // no later command has to wait for its reply
	switch {
	case view.Level < release.StampedAudience || r.session.Tx.Open:
	case !r.member.Subscribers.Directory.Active():
		req.Command.Audience = r.member.Subscribers.Census.Audience()
	case !req.MayPublish():
	case last && view.ClusterScope && !view.SoleGroup() && req.Spec.Flags&kv.PubSub == 0:
		req.Command.Audience, req.Command.Counts = kv.FullAudience, audience.Stamp{byte(audience.Refusable)} // only recount asks the other groups
	default:
		r.member.Subscribers.Directory.Stamp(&req.Command, last)
	}
}

// lacksCounts reports whether the store has undone a request for a channel that its stamp does not have.
func (req *request) lacksCounts() bool {
	return req.Command.Counts.Has(audience.Refusable) && audience.IsRefusal(req.reply)
}

// recount adds the missing counts to such a request, which the caller submits again.
func (e *executor) recount(req *request) {
	channels, stamp := audience.ReadRefusal(req.reply), slices.Clone(req.Command.Counts)
	counts := e.member.Subscribers.Directory.Count(channels, e.member.Broker.Match)
	view := e.member.Router.View()
	if view.ClusterScope {
		e.member.countInOtherGroups(channels, counts)
	}
	if !view.ClusterScope || view.SoleGroup() { // a stamp knows only its own group
		e.member.Subscribers.Directory.Learn(&req.Command, channels)
	}
	for i, channel := range channels {
		stamp = audience.AppendCount(stamp, audience.TopicOf(channel.Kind, channel.Name), counts[i])
	}
	req.recounts++
	if req.recounts == maxRecounts {
		stamp[0] &^= byte(audience.Refusable)
	}
	req.Command.Counts, req.reply = stamp, nil
	req.Encoded = req.Command.Append(nil)
}

// countInOtherGroups adds the subscribers of other groups to the counts of channels. A pattern counts once
// for each member that has it.
func (m *Member) countInOtherGroups(channels []audience.Uncounted, counts []int64) {
	numsub, others := command.Args("PUBSUB", "NUMSUB"), m.Router.Answering(m.Router.OtherGroups())
	for _, channel := range channels {
		numsub = append(numsub, channel.Name)
	}
	patterns := make(chan []resp.Value, 1)
	go func() { patterns <- m.Router.AskMembers(others, command.Args("PUBSUB", "NUMPAT")) }()
	subscribers, matching := m.Router.AskMembers(others, numsub), <-patterns
	for i, channel := range channels {
		for member := 0; member < len(others) && channel.Kind == audience.Channel; member++ {
			if pairs := subscribers[member].Elems; len(pairs) == 2*len(channels) {
				counts[i] += pairs[2*i+1].Int
			}
			for _, pattern := range matching[member].Elems {
				if m.Broker.Match(pattern.Str, channel.Name) {
					counts[i]++
				}
			}
		}
	}
}
