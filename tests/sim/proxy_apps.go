package sim

import (
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
)

// The applications behind the proxy repeat nothing, and know each reply in advance. They check these rules:
//
//   - Each writer has a counter of its own. Every reply shows exactly its earlier writes that got no error.
//   - A command that gets an error has no effect, now or later, unless the error is UNKNOWNRESULT.
//   - A connection ends only after the proxy has given up its commands.
//   - Each job that was pushed reaches one worker once, or is in the queue at the end. Workers leave at any time.
//   - An archivist loses no record (archives.go).
//
// proxy_impatient.go, proxy_standalone.go, proxy_streams.go and proxy_subscribers.go have further ones.

// proxiedQueue is the list of their jobs.
const proxiedQueue = "p-jobs"

// application is one connection to the proxy.
type application struct {
	s      *sidecar
	conn   *proxy.Conn
	number uint64 // of its link
	link   *link

	successor  func()                    // starts the next application; nil: none
	lingers    bool                      // it does not leave by itself when the faults have stopped
	subscriber *listener                 // nil: it is none
	subscribed map[string]map[string]int // see [subscriptions.before]
	checks     []func(resp.Value)        // for the next replies
	partial    []byte                    // of the next one
	next       func()                    // follows the last of them
	failed     bool                      // it has got an error of the proxy
	refused    bool                      // a member has refused a SELECT, perhaps that which restores its database
	left       bool
	dead       bool // it has left, but the proxy learns that only from its next bytes
	closed     bool
}

// counter is the key of one writer. Its value may exceed known by unknown.
type counter struct {
	key            string
	known, unknown int64
}

type proxiedJob struct {
	name              string
	pushed, uncertain bool
	deliveries        int
}

func (s *sidecar) connect() *application {
	a := &application{s: s, conn: s.core.Open()}
	a.conn.Driver = a
	s.apps = append(s.apps, a)
	return a
}

// whenDue calls do after a pause, or leaves when the faults have stopped.
func (a *application) whenDue(do func()) {
	w := a.s.w
	w.after(a.s.dice.around(w.load.think/8), func() {
		switch {
		case a.closed || a.left:
		case w.calm:
			a.leave()
		case w.hushed:
			a.whenDue(do)
		default:
			do()
		}
	})
}

// add appends a command to a pipeline. check gets its reply.
func (a *application) add(pipeline []byte, line string, check func(resp.Value)) []byte {
	a.checks = append(a.checks, check)
	return resp.AppendCommand(pipeline, words(strings.Fields(line)...)...)
}

func (a *application) addAll(pipeline []byte, commands []exchange) []byte {
	for _, c := range commands {
		pipeline = a.add(pipeline, strings.Join(c.words, " "), c.check)
	}
	return pipeline
}

func (a *application) send(pipeline []byte, next func()) {
	a.next = next
	a.s.w.printf("an application sends %q", pipeline)
	a.s.do(func() { a.conn.Receive(pipeline) })
}

func (a *application) receive(reply resp.Value) {
	w := a.s.w
	w.printf("an application gets %.200q", resp.AppendValue(nil, reply))
	if reply.Kind == resp.KindPush && string(reply.Elems[0].Str) == "pmessage" {
		a.hear(reply, a.s.gaps)
		return
	}
	if len(a.checks) == 0 {
		w.fail("the proxy sends %v without a command", reply)
	}
	if isNotKept(reply) && !a.s.reclaimed {
		w.fail("the group has dropped a reply that the proxy had not acknowledged")
	}
	if text := string(reply.Str); reply.Err() != nil && strings.Contains(text, "but a later write") {
		w.mark("proxy: refused write stays before a later one")
	} else if reply.Err() != nil && (strings.Contains(text, "was not executed: ") || strings.Contains(text, "may have been executed: ")) {
		w.mark("proxy: commands given up")
		a.failed = true
	}
	if string(reply.Str) == verdict.Unread {
		w.mark("proxy: write refused behind a failed read")
	}
	check := a.checks[0]
	a.checks = a.checks[1:]
	check(reply)
	if len(a.checks) == 0 && !a.failed {
		a.whenDue(a.next)
	}
}

func (a *application) leave() {
	a.left = true
	a.s.do(a.conn.Gone)
}

// end starts the successor of a closed connection.
func (a *application) end() {
	s := a.s
	a.closed = true
	if len(a.partial) > 0 {
		a.loseStream()
	}
	closesAtGap := a.subscriber != nil && s.core.CloseOnGap
	if !a.left && !closesAtGap && (!a.failed && !a.refused || len(a.checks) > 0) {
		s.w.fail("the proxy closes a connection without a cause, or before %d replies", len(a.checks))
	}
	s.w.after(s.dice.around(s.w.load.think), func() {
		if !s.w.calm && a.successor != nil {
			a.successor()
		}
	})
}

func isUnknown(reply resp.Value) bool { return verdict.CodeOf(reply.Err()) == verdict.UnknownResult }

func isNotKept(reply resp.Value) bool { return verdict.CodeOf(reply.Err()) == verdict.ReplyNotKept }

func ignore(resp.Value) {}

// runWriter sends pipelines of increments, reads, transactions and jobs.
func (s *sidecar) runWriter() {
	a, n := s.connect(), &counter{key: "p" + strconv.Itoa(len(s.counters))}
	a.successor = s.runWriter
	s.counters = append(s.counters, n)
	shows := func(by int64) func(resp.Value) {
		return func(reply resp.Value) { s.checkCounter(n, by, reply) }
	}
	var next func()
	next = func() {
		var pipeline []byte
		for range 1 + s.dice.IntN(6) {
			switch s.dice.IntN(5) {
			case 0:
				pipeline = a.add(pipeline, "INCR "+n.key, shows(1))
			case 1:
				pipeline = a.add(pipeline, s.paddedIncrement(n.key), shows(1))
			case 2:
				pipeline = a.add(pipeline, "GET "+n.key, shows(0))
			case 3:
				for _, line := range []string{"MULTI", "INCR " + n.key, "INCR " + n.key} {
					pipeline = a.add(pipeline, line, ignore)
				}
				pipeline = a.add(pipeline, "EXEC", shows(2))
			default:
				pipeline = a.addAll(pipeline, []exchange{s.push()})
			}
		}
		a.send(pipeline, next)
	}
	a.send(a.add(nil, "HELLO 3", ignore), next)
}

// push returns the push of a new job. In a run with backlogs, the jobs are long, and some pushes are bursts.
func (s *sidecar) push() exchange {
	count, padding := 1, ""
	if p := s.w.backlog; p != nil {
		padding = strings.Repeat(".", 100)
		if len(s.jobs) < 8*burstJobs && p.dice.chance(0.1) {
			count = burstJobs
		}
	}
	command, first := []string{"RPUSH", proxiedQueue}, len(s.jobs)
	for range count {
		j := &proxiedJob{name: strconv.Itoa(len(s.jobs)) + padding}
		s.jobs = append(s.jobs, j)
		command = append(command, j.name)
	}
	return exchange{command, func(reply resp.Value) {
		for _, j := range s.jobs[first : first+count] {
			j.pushed = reply.Err() == nil
			j.uncertain = isUnknown(reply)
		}
	}}
}

// paddedIncrement returns an increment whose reply the group must hold. Two bulky ones fill the memory for that.
func (s *sidecar) paddedIncrement(key string) string {
	padding := 40
	if s.bulky && s.dice.chance(0.8) {
		padding = kv.MaxSessionReply
	}
	return "EVAL return{string.rep('x'," + strconv.Itoa(padding) + "),redis.call('INCR',KEYS[1])} 1 " + key
}

// checkCounter checks the reply to a command that adds something to a counter.
func (s *sidecar) checkCounter(n *counter, by int64, reply resp.Value) {
	if mayHaveRun(reply) {
		n.unknown += by
	}
	if reply.Err() != nil {
		return
	}
	if len(reply.Elems) > 0 {
		reply = reply.Elems[len(reply.Elems)-1]
	}
	value, _ := resp.ParseInt(reply.Str)
	n.known += by
	if value += reply.Int; value < n.known || value > n.known+n.unknown {
		s.w.fail("the counter %s behind the proxy has %d instead of %d", n.key, value, n.known)
	}
}

// runWorker takes jobs until it leaves.
func (s *sidecar) runWorker() {
	a := s.connect()
	a.successor = s.runWorker
	a.lingers = true
	var next func()
	next = func() {
		a.send(a.add(nil, "BLPOP "+proxiedQueue+" 0", func(reply resp.Value) {
			if reply.Err() == nil {
				s.deliver(reply.Elems[1])
			}
		}), next)
	}
	a.send(a.add(nil, "HELLO 3", ignore), next)
	s.w.after(s.dice.around(3*s.w.load.think), a.leave)
}

// runPoller takes jobs with pipelines of LPOP, in which each pop has its own session. It awaits each reply, so it may lose no job,
// even if the proxy gives up.
func (s *sidecar) runPoller() {
	a := s.connect()
	a.successor = s.runPoller
	var next func()
	next = func() {
		var pipeline []byte
		for range 1 + s.dice.IntN(3) {
			pipeline = a.add(pipeline, "LPOP "+proxiedQueue, func(reply resp.Value) {
				if reply.Kind == resp.KindBulk {
					s.deliver(reply)
				}
			})
		}
		a.send(pipeline, next)
	}
	a.send(a.add(nil, "HELLO 3", ignore), next)
}

// runArchivist sends the pipelines of an archivist.
func (s *sidecar) runArchivist(archivist *archivist) {
	a := s.connect()
	a.successor = func() { s.runArchivist(archivist) }
	var next func()
	next = func() { a.send(a.addAll(nil, archivist.draw()), next) }
	a.send(a.add(nil, "HELLO 3", ignore), next)
}

// visit sends one pipeline on a new connection.
func (s *sidecar) visit(commands []exchange) *application {
	a := s.connect()
	a.send(a.addAll(a.add(nil, "HELLO 3", ignore), commands), a.leave)
	return a
}

func (s *sidecar) deliver(name resp.Value) {
	j := s.jobs[must(strconv.Atoi(strings.Trim(string(name.Str), ".")))]
	j.deliveries++
	if j.deliveries > 1 {
		s.w.fail("job %s behind the proxy exists twice", j.name)
	}
}

// checkKeys checks the counters and the queue at the end.
func (s *sidecar) checkKeys(read func(words ...string) resp.Value) {
	keys := []string{"MGET"}
	for _, n := range s.counters {
		keys = append(keys, n.key)
	}
	for i, value := range read(keys...).Elems {
		s.checkCounter(s.counters[i], 0, value)
	}
	s.checkOrder(read("LRANGE", impatientList, "0", "-1"))
	each(read("LRANGE", proxiedQueue, "0", "-1").Elems, s.deliver)
	lost := slices.DeleteFunc(slices.Clone(s.jobs), func(j *proxiedJob) bool { return !j.pushed || j.deliveries > 0 })
	if len(lost) > s.excuses {
		s.w.fail("job %s behind the proxy is lost", lost[0].name)
	}
	for _, j := range s.jobs {
		if j.deliveries > 0 && !j.pushed && !j.uncertain {
			s.w.fail("job %s behind the proxy exists, although its push was refused", j.name)
		}
	}
}
