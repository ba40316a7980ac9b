package undo

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"diskv/cmd/internal/cli"
)

// A loop deletes the keys that it has listed, while a producer of BullMQ adds jobs. Their ids vanish with the list of the
// waiting jobs, but their hashes stay, so a copy of the queue has ids without data. Once the loop has deleted the counter,
// new jobs also take the ids of old ones, and a copy has one hash for two jobs. And a worker may take the id of a job whose hash
// is gone, so a copy has data without an id. The plan counts all three kinds.

// These end the names of the collections that have the ids of a queue's jobs. Each id is in only one of them.
var (
	unfinishedStates = []string{"wait", "paused", "active", "delayed", "prioritized", "waiting-children"}
	finishedStates   = []string{"completed", "failed"}
)

// incompleteCopies returns notes on the jobs that the copies of the queues cannot finish.
func (u *Undo) incompleteCopies() (notes []Finding, _ error) {
	p := u.plan
	note := func(format string, args ...any) {
		notes = append(notes, Finding{Kind: Note, Text: fmt.Sprintf(format, args...)})
	}
	waiting, err := u.unfinishedHashes()
	if err != nil {
		return nil, err
	}
	for _, counter := range slices.SortedFunc(maps.Values(u.queues.byName), func(a, b *entry) int { return strings.Compare(a.String(), b.String()) }) {
		if copied := p.copyInQueue(counter, "id"); copied == nil || copied.stays {
			continue
		}
		unfinished, err := p.countIDs(counter, unfinishedStates)
		if err != nil {
			return nil, err
		}
		bare, shared, err := p.incompleteJobs(counter, unfinished)
		if err != nil {
			return nil, err
		}
		name := counter.queue().name
		if len(bare) > 0 {
			note("the copy of the queue %.100q cannot finish %s, such as %s, because the selection has only the id, and not the hash: "+
				"before you start a worker on the copy, COPY each %.100q to %.100q, as the script in docs/dev/undo.md#jobs-without-a-hash does",
				name, cli.Count(len(bare), "job"), nameJobs(bare), name+":ID", p.prefix+name+":ID")
		}
		if len(shared) > 0 {
			note("in the queue %.100q, an old and a new job share %s, such as %s, and the copy can finish only one job for each: "+
				"diskvlog history --key %.100q shows the data of both, so add the other one again",
				name, cli.Count(len(shared), "id"), nameJobs(shared), name+":ID")
		}
		unlisted := slices.DeleteFunc(waiting[counter], func(id string) bool { return unfinished[id] > 0 })
		if len(unlisted) > 0 {
			note("the copy of the queue %.100q cannot finish %s, such as %s, because the selection has the hash, but the id had left the queue: "+
				"a worker has probably run those without their data, so add each job again whose %.100q has no field finishedOn when the copy is drained",
				name, cli.Count(len(unlisted), "job"), nameJobs(unlisted), p.prefix+name+":ID")
		}
	}
	return notes, nil
}

// unfinishedHashes returns the ids of the copied jobs that had not finished at their deletion, by the counter of their queue.
func (u *Undo) unfinishedHashes() (map[*entry][]string, error) {
	ids := map[*entry][]string{}
	for e := range u.plan.each {
		name := e.key[e.prefix:]
		counter := queueOf(u.queues.byName, &entry{key: name, db: e.db})
		if counter == nil {
			continue
		}
		unfinished, err := e.wasUnfinishedJob()
		if err != nil {
			return nil, err
		}
		if unfinished {
			ids[counter] = append(ids[counter], strings.TrimPrefix(name, counter.queue().name+":"))
		}
	}
	return ids, nil
}

func (e *entry) wasUnfinishedJob() (bool, error) {
	wasJob, err := isJob(e.before)
	if err != nil || !wasJob {
		return false, err
	}
	finishedOn, err := e.formerField("finishedOn")
	return finishedOn == "", err
}

// incompleteJobs returns the ids of the unfinished jobs in the copy of a queue that have no hash, and those that two jobs have.
func (p *plan) incompleteJobs(counter *entry, unfinished map[string]int) (bare, shared []string, _ error) {
	finished, err := p.countIDs(counter, finishedStates)
	if err != nil {
		return nil, nil, err
	}
	for id, count := range unfinished {
		replaced := false
		if hash := p.copyInQueue(counter, id); hash == nil {
			bare = append(bare, id)
		} else {
			replaced, err = hash.isNewerThanLossOf(counter)
		}
		if err != nil {
			return nil, nil, err
		}
		if replaced || count+finished[id] > 1 {
			shared = append(shared, id)
		}
	}
	return bare, shared, nil
}

// copyInQueue returns the copy of a key of a counter's queue, or nil.
func (p *plan) copyInQueue(counter *entry, suffix string) *entry {
	return p.keys[counter.db][p.prefix+counter.queue().name+":"+suffix]
}

// countIDs returns how often the copies of some collections of a queue have each id.
func (p *plan) countIDs(counter *entry, states []string) (map[string]int, error) {
	counts := map[string]int{}
	for _, state := range states {
		e := p.copyInQueue(counter, state)
		if e == nil || !isQueueType(e.before.Type()) {
			continue
		}
		item, err := e.before.Load()
		if err != nil {
			return nil, e.unreadable(err)
		}
		for words := range item.Collection.Elements() {
			counts[string(words[len(words)-1])]++
		}
	}
	return counts, nil
}

// isNewerThanLossOf reports whether a producer has written the former hash of a job after the deletion of its counter.
// The plan sees no write before the selected one, so it relies on the producer's clock.
func (e *entry) isNewerThanLossOf(counter *entry) (bool, error) {
	if !counter.countsIDs || !counter.first.before(e.first.moment) {
		return false, nil
	}
	text, err := e.formerField("timestamp")
	if err != nil {
		return false, err
	}
	added, err := strconv.ParseInt(text, 10, 64)
	return err == nil && added > counter.first.Time.UnixMilli(), nil
}
