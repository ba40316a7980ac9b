package kv

import (
	"bytes"
	"strconv"
)

// Sidekiq moves a job in two steps, a pop and a push. A shortage that refuses only the push loses the job. Only the names of
// the keys and the fields of the job tell that push from a producer's. They belong to the log format.

// movesSidekiqJob reports whether a command is the second step of a move: into the set of retries or of dead jobs, or from the
// retries or the schedule into a queue.
func movesSidekiqJob(spec *Spec, args [][]byte) bool {
	switch spec.Name {
	case "sadd":
		return len(args) == 3 && bytes.HasSuffix(args[1], []byte("queues"))
	case "lpush":
		if len(args) != 3 || !bytes.Contains(args[1], []byte("queue:")) {
			return false
		}
		job := sidekiqJob(args[2])
		return job.failed() || job.scheduled()
	}
	return keepsFailedSidekiqJob(spec, args)
}

func keepsFailedSidekiqJob(spec *Spec, args [][]byte) bool {
	if spec.Name != "zadd" || len(args) != 4 {
		return false
	}
	return (bytes.HasSuffix(args[1], []byte("retry")) || bytes.HasSuffix(args[1], []byte("dead"))) && sidekiqJob(args[3]).failed()
}

// sidekiqJob is the JSON of a job.
type sidekiqJob []byte

// field returns the text behind the last key of a name, or nil. The job's own fields follow those in its arguments.
func (j sidekiqJob) field(name string) []byte {
	const longest = 1 << 20 // bounds the time of the search, for which nobody pays
	if len(j) > longest {
		return nil
	}
	key := []byte(`"` + name + `":`)
	at := bytes.LastIndex(j, key)
	if at < 0 {
		return nil
	}
	return j[at+len(key):]
}

func (j sidekiqJob) failed() bool { return j.field("retry_count") != nil }

// scheduled reports whether the job has waited for at least a second before it enters its queue.
func (j sidekiqJob) scheduled() bool {
	created := j.millis("created_at")
	return created > 0 && j.millis("enqueued_at") >= created+1000
}

// millis returns a time of the job, or 0. Sidekiq 8 writes whole milliseconds, and earlier releases seconds with a fraction.
func (j sidekiqJob) millis(name string) int64 {
	text := j.field(name)
	number := text[:max(bytes.IndexAny(text, ",}"), 0)]
	whole, fraction, inSeconds := bytes.Cut(number, []byte("."))
	digits := string(whole)
	if inSeconds {
		digits += (string(fraction) + "000")[:3]
	}
	ms, err := strconv.ParseUint(digits, 10, 62)
	if err != nil {
		return 0
	}
	return int64(ms)
}
