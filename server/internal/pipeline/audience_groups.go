package pipeline

import (
	"sync"

	"diskv/internal/redis/resp"
	"diskv/internal/state/audience"
	"diskv/server/internal/command"
	"diskv/server/internal/pubsub"
)

// patternsAt returns the number of subscribers of each pattern at some members.
func (m *Member) patternsAt(members []string) (subscribers map[string]int64, complete bool) {
	subscribers, complete = map[string]int64{}, true
	for _, patterns := range m.Router.AskMembers(members, command.Args("PUBSUB", "NUMPAT")) {
		complete = complete && patterns.Kind == resp.KindArray
		for _, pattern := range patterns.Elems {
			subscribers[string(pattern.Str)]++
		}
	}
	return subscribers, complete
}

// countInOtherGroups adds the subscribers of other groups to the counts of channels. Each member tells its own. If one is
// silent, the others of its group answer for it.
func (m *Member) countInOtherGroups(channels []audience.Uncounted, counts []audience.Receivers) {
	numsub, others := command.Args("PUBSUB", "NUMSUB"), m.Router.OtherGroups()
	for _, channel := range channels {
		numsub = append(numsub, channel.Name)
	}
	var byPattern map[string]int64
	var complete bool
	var asking sync.WaitGroup
	asking.Go(func() { byPattern, complete = m.patternsAt(others) })
	subscribers := m.Router.AskMembers(others, numsub)
	asking.Wait()
	theirs := make([]audience.Receivers, len(channels))
	for _, reply := range subscribers {
		if len(reply.Elems) != 2*len(channels) {
			complete = false
			continue
		}
		for i := range channels {
			theirs[i].Direct += reply.Elems[2*i+1].Int
		}
	}
	for i, channel := range channels {
		for pattern, n := range byPattern {
			if m.Broker.Match([]byte(pattern), channel.Name) {
				theirs[i].AddPattern([]byte(pattern), n)
			}
		}
	}
	if !complete {
		question := append(command.Args("DISKV.MEMBER", "COUNT"), numsub[2:]...)
		pubsub.RaiseToGroupCounts(theirs, m.Router.AskMembers(others, question))
	}
	for i, channel := range channels {
		if channel.Kind == audience.Channel {
			pubsub.AddReceivers(&counts[i], theirs[i])
		}
	}
}
