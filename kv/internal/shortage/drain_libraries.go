package shortage

import (
	"bytes"
	"slices"
	"strconv"

	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
)

// Sidekiq and Celery move a job in two steps, a pop and a push. A shortage that refuses only the push loses the job. Only the names of
// the keys and the fields of the job tell that push from a producer's. They belong to the log format.

// isFirstStep reports whether a command is the pop of a worker of Sidekiq or Celery. Celery names a queue for each priority.
func isFirstStep(spec *command.Spec, args [][]byte) bool {
	return spec.Name == "brpop" && slices.ContainsFunc(args[1:], func(key []byte) bool {
		return isSidekiqQueue(key) || bytes.Contains(key, []byte("\x06\x16"))
	})
}

// isSecondStep reports whether a command stores a job that a worker has taken, or that has come due. Full memory, a low disk and
// max-list-bytes all spare such a command.
func isSecondStep(spec *command.Spec, args [][]byte) bool {
	return savesTakenJob(spec, args) || enqueuesDueJob(spec, args)
}

func savesTakenJob(spec *command.Spec, args [][]byte) bool {
	return declaresCeleryQueue(spec, args) || isCeleryBookkeeping(spec, args) || returnsCeleryTask(spec, args) || returnsSidekiqJob(spec, args)
}

// isCeleryBookkeeping reports whether a command is one with which a worker of Celery starts, or records a task that it has popped.
func isCeleryBookkeeping(spec *command.Spec, args [][]byte) bool {
	switch spec.Name {
	case "hset":
		return bytes.HasSuffix(args[1], []byte("unacked"))
	case "zadd":
		return bytes.HasSuffix(args[1], []byte("unacked_index"))
	case "set":
		return bytes.HasSuffix(args[1], []byte("unacked_mutex"))
	}
	return false
}

// declaresCeleryQueue reports whether a command binds a queue to its exchange. A worker exits if that fails. Up to Celery 5.6 it writes only
// _kombu.binding.EXCHANGE. Later ones add _kombu.binding_permanent.EXCHANGE, or in a script _kombu.binding_deadlines.
func declaresCeleryQueue(spec *command.Spec, args [][]byte) bool {
	return (spec.Name == "sadd" || spec.Name == "zadd") && bytes.Contains(args[1], []byte("_kombu.binding"))
}

// returnsCeleryTask reports whether a command pushes a task for a retry, or one that its worker has not finished.
func returnsCeleryTask(spec *command.Spec, args [][]byte) bool {
	if spec.Name != "lpush" && spec.Name != "rpush" || len(args) != 3 {
		return false
	}
	task := job(args[2])
	if task.field("delivery_tag") == nil {
		return false
	}
	retries := task.field("retries")
	return task.field("redelivered") != nil || len(retries) > 0 && '1' <= retries[0] && retries[0] <= '9'
}

// returnsSidekiqJob reports whether a command keeps a job that has failed, or that a shutdown has interrupted. Producers use LPUSH.
func returnsSidekiqJob(spec *command.Spec, args [][]byte) bool {
	switch spec.Name {
	case "rpush":
		return isSidekiqQueue(args[1]) && job(args[2]).field("jid") != nil && job(args[2]).field("enqueued_at") != nil
	case "zadd":
		failures := bytes.HasSuffix(args[1], []byte("retry")) || bytes.HasSuffix(args[1], []byte("dead"))
		return failures && len(args) == 4 && job(args[3]).failed()
	}
	return false
}

// enqueuesDueJob reports whether a command moves a job of Sidekiq from the retries or the schedule into a queue.
func enqueuesDueJob(spec *command.Spec, args [][]byte) bool {
	if len(args) != 3 {
		return false
	}
	switch spec.Name {
	case "sadd":
		return bytes.HasSuffix(args[1], []byte("queues"))
	case "lpush":
		return isSidekiqQueue(args[1]) && (job(args[2]).failed() || job(args[2]).scheduled())
	}
	return false
}

// mayBeNewJob reports whether a command or transaction has a second step that may as well come from a producer that has stalled.
func mayBeNewJob(spec *command.Spec, args [][]byte, t *request.Transaction) bool {
	if t != nil {
		return slices.ContainsFunc(t.Commands, func(c request.Part) bool { return mayBeNewJob(c.Spec, c.Args, nil) })
	}
	return spec.Name == "lpush" && !savesTakenJob(spec, args) && !job(args[2]).failed() && !job(args[2]).waitedASecond()
}

func isSidekiqQueue(key []byte) bool { return bytes.Contains(key, []byte("queue:")) }

// isBullMQStalledCheck reports whether a command of a script prepares BullMQ's search for the jobs of a dead worker. They would stay active without it.
func isBullMQStalledCheck(spec *command.Spec, args [][]byte) bool {
	return spec.Name == "set" && bytes.HasSuffix(args[1], []byte(":stalled-check")) || spec.Name == "sadd" && bytes.HasSuffix(args[1], []byte(":stalled"))
}

// job is the JSON of a job of Sidekiq, or of a task of Celery.
type job []byte

// searchedBytes bounds the time of a search in a job, for which nobody pays.
const searchedBytes = 1 << 20

// field returns the text behind the last key of a name, or nil. The job's own fields follow its arguments, so the end of a long job has them all.
func (j job) field(name string) []byte {
	end := j[max(len(j)-searchedBytes, 0):]
	key := []byte(`"` + name + `":`)
	at := bytes.LastIndex(end, key)
	if at < 0 {
		return nil
	}
	return bytes.TrimLeft(end[at+len(key):], " ")
}

func (j job) failed() bool { return j.field("retry_count") != nil }

// producerMillis bounds the time from the creation of a job of Sidekiq to its push by the producer.
const producerMillis = 10

// scheduled reports whether a job of Sidekiq has waited before it enters its queue. A producer that has stalled looks the same.
func (j job) scheduled() bool {
	created, enqueued := j.millis("created_at"), j.millis("enqueued_at")
	if created == 0 || enqueued == 0 {
		return false
	}
	return enqueued >= created+producerMillis || enqueued < created // the clock of the scheduler may be behind that of the producer
}

func (j job) waitedASecond() bool { return j.millis("enqueued_at") >= j.millis("created_at")+1000 }

// millis returns a time of the job, or 0. Sidekiq 8 writes whole milliseconds, and earlier releases seconds with a fraction.
func (j job) millis(name string) int64 {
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
