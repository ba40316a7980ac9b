package jobs

import (
	"fmt"
	"slices"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/kv"
)

// Note tells of jobs that run again after an undo, or not at all.
type Note struct {
	Again bool
	Jobs  int // 0: unknown
	Text  string
}

// namedJobs is the number of the jobs that a note names.
const namedJobs = 5

// nameJobs quotes the first few of some keys or ids.
func nameJobs(jobs []string) string {
	var names []string
	for _, job := range slices.Sorted(slices.Values(jobs))[:min(len(jobs), namedJobs)] {
		names = append(names, fmt.Sprintf("%.100q", job))
	}
	return strings.Join(names, ", ")
}

// listLength returns the number of the elements of a former list.
func (k Key) listLength() (int, error) {
	list, err := k.collection()
	if err != nil {
		return 0, err
	}
	return list.ListLen(), nil
}

// lastWords returns the members of a former set or sorted set.
func (k Key) lastWords() (members []string, _ error) {
	elements, err := k.elements()
	if err != nil {
		return nil, err
	}
	for words := range elements {
		members = append(members, string(words[len(words)-1]))
	}
	return members, nil
}

// field returns a field of the former value of a small hash, or "".
func (k Key) field(name string) (string, error) {
	if !k.was(kv.TypeHash) {
		return "", nil
	}
	fields, err := k.elements()
	if err != nil {
		return "", err
	}
	for field := range fields {
		if string(field[0]) == name {
			return string(field[1]), nil
		}
	}
	return "", nil
}

// NoteOnReturn returns what happens to the jobs of the queue if one of its keys returns, in place or as a copy. It may return nil.
func (q *Queue) NoteOnReturn(k Key, copies bool) (*Note, error) {
	switch part := strings.TrimPrefix(k.Name, q.Prefix()); {
	case part == "active" && k.was(kv.TypeList) && k.Deleted:
		active, err := k.listLength()
		return &Note{Again: true, Jobs: active, Text: "these jobs were active when the queue was deleted, so BullMQ takes them for stalled and runs them again: " +
			cli.Count(active, "job") + " will run again, also those that a worker has finished since"}, err
	case part == "repeat" && k.was(kv.TypeZSet) && copies: // an application adds its schedulers at each start
		names, err := k.lastWords()
		return &Note{Again: true, Jobs: len(names), Text: fmt.Sprintf("the copy has %s, such as %s, and each tick runs twice, for ever, if the live queue has the same one or gets it later: "+
			"before you start a worker on the copy, call removeJobScheduler there for each, and add those that the live queue lacks with upsertJobScheduler",
			cli.Count(len(names), "job scheduler"), nameJobs(names))}, err
	case part == "meta": // queue.obliterate() pauses it in a write of its own, which is no deletion
		paused, err := k.field("paused")
		if paused == "" {
			return nil, err
		}
		return &Note{Text: "this queue returns paused, as after queue.obliterate(), so no job runs until you call queue.resume()"}, nil
	}
	return nil, nil
}

// NoteOnActiveJobsInCopy tells of the jobs that would run again in a copy of the queue, or returns nil if it has none.
func (q *Queue) NoteOnActiveJobsInCopy(keys Keys) (*Note, error) {
	k, _ := keys.Find(q.Counter.DB, q.Prefix()+"active")
	if !k.was(kv.TypeList) {
		return nil, nil
	}
	active, err := k.listLength()
	return &Note{Again: true, Jobs: active, Text: fmt.Sprintf("the queue %.100q had %s, which would run again in its copy", q.Name, cli.Count(active, "active job"))}, err
}

// NoteOnFlows returns what happens to the flows in a copy of the queue, or nil if it has none.
func (q *Queue) NoteOnFlows() *Note {
	if !q.hasFlows {
		return nil
	}
	return &Note{Text: fmt.Sprintf("the queue %.100q has flows, whose jobs name each other by their former keys, so under the prefix of --into the parents never run: "+
		"before you start a worker there, copy the queues of their children too, and run the script in docs/dev/undo.md#bullmq, or else add the flows again", q.Name)}
}

// maxJobFields exceeds the number of the fields that BullMQ gives a job.
const maxJobFields = 64

// jobFields are in each hash that a producer has written.
var jobFields = []string{"data", "opts", "timestamp"}

// IsJob reports whether a value is the hash of a job with its data.
func IsJob(v kv.Value) (bool, error) {
	if !v.Exists() || v.Type() != kv.TypeHash {
		return false, nil
	}
	item, err := v.Load()
	if err != nil {
		return false, err
	}
	seen, found := 0, 0
	for field := range item.Collection.Elements() {
		seen++
		if seen > maxJobFields {
			return false, nil
		}
		if slices.Contains(jobFields, string(field[0])) {
			found++
		}
	}
	return found == len(jobFields), nil
}

// IsStub reports whether a key that was a job has been created again without its data. A loop may delete the hash of a job
// while its id still waits in the queue. A worker then takes the id, creates such a stub, and runs the job without data.
func IsStub(former, created kv.Value) (bool, error) {
	if created.Type() != kv.TypeHash {
		return false, nil
	}
	wasJob, err := IsJob(former)
	if err != nil || !wasJob {
		return false, err
	}
	hasData, err := IsJob(created)
	return !hasData, err
}

// NoteOnStubs tells of the keys for which [IsStub] holds.
func NoteOnStubs(keys []string) *Note {
	return &Note{Jobs: len(keys), Text: fmt.Sprintf("a client has written the deleted hash of %s, such as %s: those jobs ran without their data, and no undo runs them again, "+
		"so retry them afterwards, also if they count as completed", cli.Count(len(keys), "BullMQ job"), nameJobs(keys))}
}
