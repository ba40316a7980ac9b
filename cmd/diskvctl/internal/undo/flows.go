package undo

import (
	"fmt"
	"slices"
	"strings"

	"diskv/kv"
)

// The jobs of a BullMQ flow name each other by their whole keys, also across queues. If the parents return under a prefix and
// their children in place, no parent ever runs. So the queues that flows connect stay away together, and are all copied.

// connectQueues groups the deleted counters of the queues in which a parent waits for a child of another one.
func (q *jobQueues) connectQueues(p *plan) error {
	if len(q.flows) == 0 {
		return nil
	}
	groups := map[*entry][]*entry{}
	for _, counter := range q.counters {
		groups[counter] = []*entry{counter}
	}
	for e := range p.each {
		if !e.inQueue || !strings.HasSuffix(e.key, ":dependencies") || !e.before.Exists() || e.before.Type() != kv.TypeSet {
			continue
		}
		item, err := e.before.Load()
		if err != nil {
			return e.unreadable(err)
		}
		parents := queueOf(q.byName, e)
		for child := range item.Collection.Elements() {
			children := queueOf(q.byName, &entry{db: e.db, key: string(child[0])})
			if groups[parents] == nil || groups[children] == nil || groups[parents][0] == groups[children][0] {
				continue
			}
			joined := slices.Concat(groups[parents], groups[children])
			for _, counter := range joined {
				groups[counter] = joined
			}
		}
	}
	for _, counter := range q.counters {
		if group := groups[counter]; len(group) > 1 && group[0] == counter {
			q.connected = append(q.connected, group)
		}
	}
	return nil
}

// flowBlocker is the reason why a queue stays although its own counter could return.
type flowBlocker struct {
	counter *entry // its own
	partner *entry // that of a connected queue, which does not return in place
}

// blockersOfFlows returns the queues that must stay with a connected one.
func (u *Undo) blockersOfFlows(returned map[queueName]*returnedKey) map[queueName]*flowBlocker {
	if u.Into != "" || u.Merge && u.Force {
		return nil
	}
	isAway := func(counter *entry) bool {
		return counter.stays && !counter.skipped || returned[counter.queue()] != nil
	}
	blockers := map[queueName]*flowBlocker{}
	for _, group := range u.queues.connected {
		i := slices.IndexFunc(group, isAway)
		if i < 0 {
			continue
		}
		for _, counter := range group {
			if !isAway(counter) && !counter.skipped && !counter.settled {
				blockers[counter.queue()] = &flowBlocker{counter, group[i]}
			}
		}
	}
	return blockers
}

// holdFlows reports a key of a queue that must stay with a connected one, and returns whether it is one.
func (u *Undo) holdFlows(e *entry, blockers map[queueName]*flowBlocker) (stays bool) {
	b := queueOf(blockers, e)
	if b == nil || e.transient {
		return false
	}
	if e == b.counter {
		u.queues.dropCounter(e)
		u.tally.find(e.finding(Note, fmt.Sprintf("flows connect this queue with %.100q, and their jobs find each other only under one prefix: "+
			"restore this queue with %s too", b.partner.queue().name, u.queues.flags(e))))
	}
	u.awaitsMerge = true
	u.leave(e, fmt.Sprintf("held back by %v, because flows connect their queues; %s", b.partner, u.queues.advice(b.counter)))
	return true
}

// noteFlows reports once the queues whose flows do not run under another prefix.
func (q *jobQueues) noteFlows(t *tally) {
	for _, e := range q.flows {
		t.find(e.finding(Note, "this queue has flows, whose jobs name each other by their former keys, so under the prefix of --into the parents never run: "+
			"before you start a worker there, copy the queues of their children too, and run the script in docs/dev/undo.md#bullmq, or else add the flows again"))
	}
	q.flows = nil
}
