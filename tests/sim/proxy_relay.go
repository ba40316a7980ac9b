package sim

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
)

// The simulation has no pipeline, so a relay does here what the protocol asks of a member. It has one batch at a time. Package settle
// decides which commands it repeats or refuses, and when it ends. Any of its messages may meet a cut. The member notices that late, and
// meanwhile executes what it has got, and goes on waiting for jobs.

// lateRounds is the longest time until then, in timeouts of a client.
const lateRounds = 3

// proxiedLimit marks the commands of relays in the log; see minLimit. Without a memory limit, it is also the share of the large held replies.
const proxiedLimit = kv.MaxSessionReply + 100

// link is a relay at one process.
type link struct {
	s       *sidecar
	app     *application
	number  uint64
	at      *node
	process int

	severed bool // the proxy has lost it
	ended   bool // the member executes nothing more
	// quitting means that it has refused a vital command, and takes no later one.
	quitting bool
	arrival  time.Duration
	db       uint8

	received int        // commands
	inbox    []*relayed // those for later batches
	batch    []*relayed
	tx       *transaction // nil: none is open
	wait     *replica.Wait
	stop     settle.Stop
	subs     subscriptions
}

var proxyCaller = settle.Caller{Kind: settle.Proxy, Forwards: true}

// transaction has the commands after MULTI.
type transaction struct {
	queued  [][][]byte
	aborted bool
}

// relayed is a command of a relay, and its token.
type relayed struct {
	kv.Prepared
	link    *link
	prefix  relay.Prefix
	own     []byte        // the reply, if the command needs no replica
	machine *machine      // of the member, at the beginning of its batch
	result  replica.Reply // in that batch; zero: none yet
}

func (c *relayed) encode() []byte { return c.Command.Append(nil) }

func (c *relayed) receipt() string {
	return string(relay.AppendReceipt(nil, c.prefix.Session, c.prefix.Seq))
}

func newRelay(a *application, n *node) *link {
	l := &link{s: a.s, app: a, number: a.number, at: n, process: n.process}
	if !n.runs() {
		l.sever()
	}
	return l
}

func (l *link) alive() bool { return l.at.runs() && l.at.process == l.process }

func (l *link) harmed() bool { return !l.s.w.calm && l.s.dice.chance(l.s.harm) }

// sever ends the link for the proxy, and some time later for the member. Sometimes the proxy gets no sign of that.
func (l *link) sever() {
	if l.severed {
		return
	}
	s := l.s
	l.severed = true
	if silent := s.dice.chance(0.05); !silent {
		s.w.after(s.w.net.clientDelay(), func() {
			s.do(func() { l.app.conn.LinkEnded(l.number, "cut") })
		})
	}
	s.w.after(s.dice.between(0, lateRounds*s.w.load.timeout), func() {
		l.atMember(func(r *replica.Replica) {
			l.ended = true
			if l.wait != nil {
				r.Leave(l.wait, false)
			}
		})
	})
}

func (l *link) atMember(do func(*replica.Replica)) {
	if l.alive() {
		l.at.put(do)
	}
}

// prefixed is a command on its way to the member.
type prefixed struct {
	prefix relay.Prefix
	args   [][]byte
}

// send carries whole commands to the member.
func (l *link) send(requests []byte) {
	s, delay := l.s, l.s.w.net.clientDelay()
	if l.harmed() {
		if bytes.Contains(requests, []byte(relay.Revoke)) {
			s.w.mark("proxy: failure during the revocations")
		}
		l.sever()
		delay = s.dice.between(0, s.dice.between(0, s.w.load.timeout))
	}
	var commands []prefixed
	var run relay.Run // a round has all commands of its runs
	for in := resp.NewCommandReader(bytes.NewReader(requests), resp.Options{Buffer: 256}); ; {
		args, err := in.ReadCommand()
		if err != nil {
			break
		}
		if isHead := run.Begin(args); isHead {
			s.w.mark("proxy: run")
			continue
		}
		prefix, args := run.Cut(args)
		s.impatience.noteSent(prefix, args)
		commands = append(commands, prefixed{prefix, args})
	}
	s.w.after(delay, func() {
		l.atMember(func(r *replica.Replica) {
			for _, c := range commands {
				l.received++
				l.take(r, c.prefix, c.args)
			}
			l.serve(r)
		})
	})
}

// take takes a command at the member. Subscribers and publishers send nothing else meanwhile, so their commands need no place in a batch.
func (l *link) take(r *replica.Replica, prefix relay.Prefix, args [][]byte) {
	switch {
	case l.quitting:
	case string(args[0]) == "PUBLISH":
		l.s.brokerOf(l.at).publishFor(l, prefix.Turn, string(args[1]), string(args[2]))
	case !bytes.EqualFold(args[0], []byte("PSUBSCRIBE")):
		l.inbox = append(l.inbox, l.prepare(r, prefix, args))
	case !r.Serves():
		l.sever()
	case !l.ended:
		last := len(args) - 1
		for _, topic := range args[1:last] {
			l.subscribe(relay.Prefix{}, string(topic))
		}
		l.subscribe(prefix, string(args[last]))
	}
}

// answer carries replies to the proxy, in order.
func (l *link) answer(replies []byte) {
	s := l.s
	if l.severed {
		return
	}
	cut := l.harmed()
	if cut {
		replies = replies[:s.dice.IntN(len(replies))]
	}
	l.arrival = max(l.arrival+1, s.w.now+s.w.net.clientDelay())
	s.w.after(l.arrival-s.w.now, func() {
		l.deliverReplies(replies)
		if cut {
			l.sever()
		}
	})
}

// serve begins the next batch: writes with the commands that need no replica, or one other command.
func (l *link) serve(r *replica.Replica) {
	if l.ended || len(l.batch) > 0 {
		return
	}
	writes := newRun(new(replica.Allowance))
	for len(l.inbox) > 0 {
		c := l.inbox[0]
		alone := c.runsAlone(r)
		if alone && len(l.batch) > 0 {
			break
		}
		l.inbox = l.inbox[1:]
		l.batch = append(l.batch, c)
		if c.prefix.Resumes {
			l.s.w.mark("proxy: link resumed after a long read")
			l.stop.Resume()
		}
		c.result = replica.Reply{}
		c.machine = l.at.machine()
		switch reply := c.replyOfMember(r); {
		case reply != nil:
			c.result = replica.Reply{Outcome: replica.Done, Data: reply}
		case c.Blocks():
			l.wait = r.Await(c, c.encode(), c.prefix.Ticket) // its worker has no timeout, and leaves instead
		case c.Write:
			writes.Terms.Counted = writes.Terms.Counted || c.prefix.Seq != 0 && (!alone || c.OnlyReads())
			writes.add(c, c.encode(), replica.Logged)
		default:
			r.ReadHere(c, c.encode(), &replica.Allowance{Bytes: 1 << 20})
		}
		if alone || relay.Interrupts(c.result.Data) {
			break
		}
	}
	if len(writes.Steps) > 0 {
		writes.Terms.Bound = drawReplyBound(l.s.dice)
		r.SubmitRun(writes, &writes.Run)
	}
	l.finishBatch()
}

// runsAlone reports whether the command needs a batch of its own.
func (c *relayed) runsAlone(r *replica.Replica) bool {
	if c.own != nil {
		return false
	}
	return !c.Write || c.Blocks() || r.Splits(len(c.encode())) || !r.Serves() || !r.Numbers()
}

// replyOfMember returns the reply to a command that does not reach the replica, or nil. Some of these are random faults.
func (c *relayed) replyOfMember(r *replica.Replica) []byte {
	s := c.link.s
	if c.own != nil {
		return c.own
	}
	if refusal := c.link.stop.Refusal(describe(&c.Prepared), s.w.now); refusal != "" {
		return resp.AppendError(nil, refusal)
	}
	switch {
	case !r.Serves() || !r.Numbers():
		return []byte("-CLUSTERDOWN this member does not serve\r\n")
	case c.Grows && s.dice.chance(0.08):
		return []byte(replyLowDisk)
	case !c.Write && s.dice.chance(readFailures):
		return []byte(readFailure)
	case c.prefix.Seq == 0 && kv.ProxyCatalog().Traits(c.Command.Args).IsPlainPop():
		return []byte("-ERR below level 0.6 a failure could lose this job\r\n")
	case c.prefix.Seq == 0 && c.Blocks():
		return []byte("-ERR below level 0.6 this member would have to return the job itself\r\n")
	}
	return nil
}

// prepare prepares a command for the replica, or answers it.
func (l *link) prepare(r *replica.Replica, prefix relay.Prefix, args [][]byte) *relayed {
	c := &relayed{link: l, prefix: prefix}
	switch name := string(args[0]); {
	case name == relay.Begin:
		l.s.relays[string(args[1])] = l
		c.own = l.s.identityOf(l.at, r)
	case name == "DISKV.SESSION":
		c.own = []byte(replyNoLeader)
		if leader := l.s.w.leader(); leader != nil {
			now, _ := leader.rep.LeaderTime()
			c.own = resp.AppendBulkString(nil, kv.NewSessionID(now, l.s.dice.Uint64()).String())
		}
	case name == "HELLO":
		c.own = []byte("%0\r\n")
	case name == "SELECT":
		l.selectDB(c, args[1])
	case name == "MULTI":
		l.tx = &transaction{}
		c.own = []byte("+OK\r\n")
	case name == "DISKV.ABORT":
		l.tx.aborted = true
		c.own = []byte("-ERR unknown command\r\n")
	case name == "EXEC" && l.tx == nil:
		l.s.w.fail("the proxy sends EXEC without MULTI")
		c.own = []byte("-ERR EXEC without MULTI\r\n")
	case name == "EXEC" && l.tx.aborted:
		l.s.w.mark("proxy: transaction aborted behind a failed read")
		l.tx = nil
		c.own = []byte("-EXECABORT Transaction discarded because of previous errors.\r\n")
	case name == "EXEC":
		args = kv.TransactionArgs(nil, nil, l.tx.queued)
		l.tx = nil
	case l.tx != nil:
		l.tx.queued = append(l.tx.queued, args)
		c.own = []byte("+QUEUED\r\n")
	}
	if c.own != nil {
		return c
	}
	c.Prepared, c.own = kv.Prepare(args)
	c.Command.MaxValue = proxiedLimit
	c.Command.DB = l.db
	if prefix.Seq != 0 {
		c.Command.Session, c.Command.Seq = must(kv.ParseSessionID(prefix.Session)), prefix.Seq
		c.Command.Owner, c.Write = kv.OwnedByProxy, true
		if _, known := l.s.numbered[c.receipt()]; !known {
			l.s.numbered[c.receipt()] = l.at.machine().store.LogTime()
		}
	}
	return c
}

// Finish takes the outcome of a command.
func (c *relayed) Finish(r replica.Reply) {
	l, w := c.link, c.link.s.w
	if r.Outcome == replica.Blocked {
		l.answer(resp.AppendBulk(resp.AppendInt(resp.AppendPush(nil, 2), l.wait.Ticket), nil))
		return
	}
	waited := l.wait != nil
	l.wait = nil
	c.result = replica.Reply{Outcome: r.Outcome, Data: bytes.Clone(r.Data), Slot: r.Slot}
	switch {
	case r.Outcome != replica.Done:
	case len(r.Data) == 0 || waited && kv.StillWaits(r.Data):
		c.result.Data = []byte(replyNotExecuted)
	case string(r.Data) == "-"+lowDiskError+"\r\n":
		c.result.Data = []byte(replyLowDisk)
	case sentBack(r.Data):
		w.mark("proxy: command sent back")
	case bytes.Contains(r.Data, []byte(verdict.CannotHold)):
		w.mark("proxy: write undone for its reply")
	case bytes.Contains(r.Data, []byte{0, keyRecord}):
		c.markRecord()
	case string(r.Data) != relay.Revoked:
	case waited:
		w.mark("proxy: old wait finds its number used")
	case l.severed:
		w.mark("proxy: late round finds its numbers used")
	}
	if r.Outcome == replica.Done && c.prefix.Seq != 0 {
		c.markScheme()
	}
	if code := relay.Code(r.Data); code == kv.CodeSessionExpired || code == kv.CodeSessionInvalid {
		l.s.excuses++
	}
	if l.s.bulky && relay.Code(r.Data) == kv.CodeReplyNotKept && l.at.machine().store.LogTime()-l.s.numbered[c.receipt()] >= int64(time.Minute) {
		l.s.reclaimed = true
	}
	l.finishBatch()
}

// markScheme counts the outcomes of operations that share a session, and of those in a pipeline that do not.
func (c *relayed) markScheme() {
	w, reply := c.link.s.w, c.result.Data
	revokes, shared := string(c.Command.Args[0]) == relay.Revoke, relay.IsShared(c.prefix.Seq)
	if !shared {
		if revokes && len(c.link.batch) > 1 && reply[0] == byte(resp.KindBulk) {
			w.mark("proxy: reply of a pipeline fetched from its own session")
		}
		return
	}
	switch {
	case revokes && reply[0] == byte(resp.KindBulk):
		w.mark("proxy: reply fetched from a shared session")
	case string(reply) == relay.Revoked && c.link.severed:
		w.mark("proxy: late round finds its shared session revoked")
	}
}

// markRecord counts the ways on which a record reaches the proxy.
func (c *relayed) markRecord() {
	w := c.link.s.w
	switch fetched := string(c.Command.Args[0]) == relay.Revoke; {
	case fetched && len(c.result.Data) > kv.MaxSessionReply:
		w.mark("proxy: large read fetched")
	case c.Write && c.machine != c.link.at.machine():
		w.mark("proxy: snapshot replaces the state during a logged read")
	}
}

// finishBatch settles a batch that has all its outcomes, and sends its replies.
func (l *link) finishBatch() {
	if len(l.batch) == 0 || slices.ContainsFunc(l.batch, func(c *relayed) bool { return c.result.Outcome == 0 }) {
		return
	}
	results, steps := make([]settle.Result, len(l.batch)), make([]settle.Step, len(l.batch))
	for i, c := range l.batch {
		results[i] = c.settled()
	}
	settle.Settle(proxyCaller, results, steps)
	var replies []byte
	for i := 0; i < len(steps) && !l.ended; i++ {
		if steps[i].Action.EndsBatch() {
			l.inbox = slices.Concat(l.batch[i:], l.inbox)
			break
		}
		reply := replyAfter(steps[i], l.batch[i].result.Data)
		replies = append(replies, reply...)
		l.noteReply(l.batch[i], reply)
	}
	l.batch = nil
	if len(replies) > 0 {
		l.answer(replies)
	}
	l.awaitSilence()
	l.atMember(l.serve)
}

// settled describes the outcome of the command to package settle.
func (c *relayed) settled() settle.Result {
	result := settle.Result{Kind: settle.Read, Outcome: outcomeOf(c.result)}
	switch {
	case c.own != nil:
		result.Kind = settle.Message // no other outcome affects it either
	case c.Write:
		result.Kind = settle.Write
	}
	return result
}

// noteReply passes a reply to the stop, which may end the link.
func (l *link) noteReply(c *relayed, reply []byte) {
	if !isError(reply) {
		return
	}
	l.ended = l.stop.Note(proxyCaller, reply, l.s.w.now)
	if c.OnlyReads() {
		l.stop.NoteRead(&c.Prepared, reply, l.s.w.now)
	}
}

// awaitSilence tells the stop if no command arrives for a while. The member then takes the pipeline for ended, although the
// proxy may have more of it.
func (l *link) awaitSilence() {
	if len(l.inbox) > 0 || !l.stop.AwaitsSilence() {
		return
	}
	received := l.received
	l.s.w.after(l.s.dice.between(0, settle.Gap), func() {
		if l.received == received {
			l.stop.Silence()
		}
	})
}

// proxied reports whether a command of the log is that of a relay.
func proxied(command []byte) bool {
	cmd, err := kv.DecodeCommand(command)
	return err == nil && cmd.MaxValue == proxiedLimit
}
