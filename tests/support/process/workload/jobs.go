package workload

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/tests/support/bag"
	"diskv/tests/support/process"
)

// A queue is a list or a sorted set. Producers append jobs, and workers take them with
// blocking pops.
const queueWord = "-jobs"

// lostJob is the kind of violation that time may cure: a member returns the job of a worker
// that has left.
const lostJob = "lost job"

func queueKinds(n int) (kinds []keyKind) {
	for _, b := range []bag.Kind{bag.List, bag.List, bag.SortedSet} {
		kinds = append(kinds, keyKind{fmt.Sprint(b, queueWord, n, "-%d"), []Verb{Append}, maxOps})
	}
	return kinds
}

// pops has the blocking commands of each type. K stands for the key, and T for the timeout.
var pops = map[bag.Kind][]string{
	bag.List:      {"BLPOP K T", "BRPOP K T", "BLMPOP T 1 K LEFT"},
	bag.SortedSet: {"BZPOPMIN K T", "BZPOPMAX K T", "BZMPOP T 1 K MIN"},
}

// popTimeouts are in seconds. Some end during an election, and 0 outlasts it.
var popTimeouts = []string{"0.02", "0.4", "0", "0"}

// departure is a pop whose worker left without a reply. Its member must return any job, unless
// the process ends first.
type departure struct {
	pop       Op
	addr, pid string
}

// work takes one job. The worker leaves when its queue closes, and sometimes earlier. It then
// closes only its own half of the connection, so that it still gets a reply that is under way.
func (v *visitor) work(queues *pool) {
	if v.pid == "" {
		if replies, err := v.exchange([]string{"INFO", "server"}); err == nil {
			v.pid = infoField(replies[0], "process_id")
		}
		return
	}
	c := v.beginIn(queues, true)
	c.Verb, c.Arg = Pop, strings.Replace(pick(v.random, pops[bag.Of(c.Key)]), " T", " "+pick(v.random, popTimeouts), 1)
	staying := c.key.open
	if v.random.IntN(8) == 0 {
		var cancel context.CancelFunc
		staying, cancel = context.WithTimeout(staying, time.Duration(v.random.Int64N(int64(4*v.o.Pause)+1)))
		defer cancel()
	}
	var replies []resp.Value
	var left bool
	err := v.sendAll(c.command())
	if err == nil {
		stay := context.AfterFunc(staying, v.conn.CloseWrite)
		replies, err = v.receiveAll(1)
		left = !stay()
	}
	v.ended = v.ended || left
	impossible := c.setResult(replyAt(replies, 0, err))
	if left && err != nil {
		c.Outcome, c.Why = Refused, "the worker has left"
		v.mu.Lock()
		c.key.departures = append(c.key.departures, departure{c.Op, v.addr, v.pid})
		v.mu.Unlock()
	}
	v.record(&c.Op, impossible)
	v.end(c)
}

// poppedJob returns the job in the reply to any of the pops.
func poppedJob(v resp.Value) string {
	for _, e := range v.Elems {
		if job := poppedJob(e); job != "" {
			return job
		}
	}
	if v.Kind == resp.KindBulk && strings.HasSuffix(string(v.Str), markEnd) {
		return string(v.Str)
	}
	return ""
}

// excuseDepartures adds a pop with an unknown outcome for each departure from a process that
// has ended since.
func (l *Load) excuseDepartures(k *key) {
	k.departures = slices.DeleteFunc(k.departures, func(d departure) bool {
		pid := infoField(ask(d.addr, "INFO", "server"), "process_id")
		if pid == "" || pid == d.pid {
			return false
		}
		d.pop.Outcome, d.pop.Why = Unknown, "the worker has left, and its member has ended"
		l.record(&d.pop, nil)
		k.ops = append(k.ops, d.pop)
		return true
	})
}

// ask sends one command to a member. After a failure it returns the zero value.
func ask(addr string, command ...string) resp.Value {
	conn, err := process.Dial(addr)
	if err != nil {
		return resp.Value{}
	}
	defer conn.Close()
	conn.Timeout = time.Second
	v, _ := conn.Do(command...)
	return v
}

// infoField returns a field of the reply to INFO, or nothing.
func infoField(info resp.Value, name string) string {
	_, rest, _ := strings.Cut(string(info.Str), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// checkJobs counts the jobs of a queue. Each was delivered once or is in the last read. Only
// a pop with an unknown outcome may have taken one away.
func checkJobs(ops []Op) (kind, text string) {
	last := lastAudit(ops)
	found := make(map[string]int)
	if last != nil {
		for _, job := range marks(last.Text) {
			found[job]++
		}
	}
	excuses := 0
	for _, o := range ops {
		switch {
		case o.Verb == Pop && o.Outcome == Unknown:
			excuses++
		case o.Verb == Pop && o.Outcome == OK && !o.Null:
			found[o.Text]++
		}
	}
	var missing []string
	for _, o := range ops {
		if o.Verb != Append {
			continue
		}
		switch n := found[o.Arg]; {
		case n > 1:
			return "history", fmt.Sprintf("job %q was pushed once, and delivered or kept %d times", o.Arg, n)
		case n == 1 && o.Outcome == Refused:
			return "history", fmt.Sprintf("the push of job %q was refused, and the job exists", o.Arg)
		case n == 0 && o.Outcome == OK:
			missing = append(missing, strconv.Quote(o.Arg))
		}
		delete(found, o.Arg)
	}
	if last == nil { // the run ended before the queue was closed
		return "", ""
	}
	for job := range found {
		return "history", fmt.Sprintf("nobody pushed job %q", job)
	}
	if len(missing) > excuses {
		return lostJob, fmt.Sprintf("the jobs %s were neither delivered nor kept, and only %d pops had no outcome", strings.Join(missing, ", "), excuses)
	}
	return "", ""
}
