package jobs

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/kv"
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

// NotesOnCopies tells of the jobs that the copies of some queues under a prefix cannot finish.
func (qs Queues) NotesOnCopies(keys Keys, copied []*Queue, prefix string) (notes []*Note, _ error) {
	hashes, err := qs.unfinishedHashes(keys)
	if err != nil {
		return nil, err
	}
	note := func(ids []string, format string, q *Queue, names ...any) {
		if len(ids) > 0 {
			args := append([]any{q.Name, cli.Count(len(ids), "job"), nameJobs(ids)}, names...)
			notes = append(notes, &Note{Jobs: len(ids), Text: fmt.Sprintf("the copy of the queue %.100q cannot finish %s, such as %s, because "+format, args...)})
		}
	}
	for _, q := range copied {
		unfinished, err := q.countIDs(keys, unfinishedStates)
		if err != nil {
			return nil, err
		}
		bare, shared, err := q.incompleteJobs(keys, unfinished)
		if err != nil {
			return nil, err
		}
		job := q.Prefix() + "ID"
		note(bare, "the selection has only the id, and not the hash: "+
			"before you start a worker on the copy, COPY each %.100q to %.100q, as the script in docs/dev/undo.md#jobs-without-a-hash does", q, job, prefix+job)
		if len(shared) > 0 {
			notes = append(notes, &Note{Jobs: len(shared), Text: fmt.Sprintf("in the queue %.100q, an old and a new job share %s, such as %s, and the copy can finish only one job for each: "+
				"diskvlog history --key %.100q shows the data of both, so add the other one again", q.Name, cli.Count(len(shared), "id"), nameJobs(shared), job)})
		}
		unlisted := slices.DeleteFunc(hashes[q], func(id string) bool { return unfinished[id] > 0 })
		note(unlisted, "the selection has the hash, but the id had left the queue: "+
			"a worker has probably run those without their data, so add each job again whose %.100q has no field finishedOn when the copy is drained", q, prefix+job)
	}
	return notes, nil
}

// unfinishedHashes returns the ids of the jobs that had not finished at the deletion of their hashes.
func (qs Queues) unfinishedHashes(keys Keys) (map[*Queue][]string, error) {
	ids := map[*Queue][]string{}
	for k := range keys.All {
		q := qs.Of(k.DB, k.Name)
		if q == nil {
			continue
		}
		unfinished, err := k.wasUnfinishedJob()
		if err != nil {
			return nil, err
		}
		if unfinished {
			ids[q] = append(ids[q], strings.TrimPrefix(k.Name, q.Prefix()))
		}
	}
	return ids, nil
}

func (k Key) wasUnfinishedJob() (bool, error) {
	wasJob, err := IsJob(k.Before)
	if err != nil || !wasJob {
		return false, err
	}
	finishedOn, err := k.field("finishedOn")
	return finishedOn == "", err
}

// incompleteJobs returns the ids of the unfinished jobs that have no hash, and those that two jobs have.
func (q *Queue) incompleteJobs(keys Keys, unfinished map[string]int) (bare, shared []string, _ error) {
	finished, err := q.countIDs(keys, finishedStates)
	if err != nil {
		return nil, nil, err
	}
	for id, count := range unfinished {
		hash, found := keys.Find(q.Counter.DB, q.Prefix()+id)
		if !found {
			bare = append(bare, id)
		}
		replaced, err := hash.isNewerThanLossOf(q.Counter)
		if err != nil {
			return nil, nil, err
		}
		if replaced || count+finished[id] > 1 {
			shared = append(shared, id)
		}
	}
	return bare, shared, nil
}

// countIDs returns how often some collections of the queue had each id.
func (q *Queue) countIDs(keys Keys, states []string) (map[string]int, error) {
	counts := map[string]int{}
	for _, state := range states {
		k, _ := keys.Find(q.Counter.DB, q.Prefix()+state)
		if !k.was(kv.TypeList, kv.TypeSet, kv.TypeZSet) {
			continue
		}
		ids, err := k.lastWords()
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			counts[id]++
		}
	}
	return counts, nil
}

// isNewerThanLossOf reports whether a producer has written the former hash of a job after the deletion of its counter.
// The plan sees no write before the selected one, so it relies on the producer's clock.
func (k Key) isNewerThanLossOf(counter Key) (bool, error) {
	if !counter.Deleted || counter.Write.Compare(k.Write) >= 0 {
		return false, nil
	}
	text, err := k.field("timestamp")
	if err != nil {
		return false, err
	}
	added, err := strconv.ParseInt(text, 10, 64)
	return err == nil && added > counter.Time.UnixMilli(), nil
}
