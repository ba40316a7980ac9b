package sim

import (
	"bytes"
	"math"
	"slices"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
)

// The simulation has no pipeline, so a relay does here what the protocol asks of a member. It has one batch at a time, and ends after
// a reply that interrupts it. Any of its messages may meet a cut. The member notices that late, and meanwhile executes what it has
// got, and goes on waiting for jobs.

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
	arrival time.Duration

	inbox  [][][]byte
	batch  []*relayed
	queued [][][]byte // nil: no transaction
	wait   *replica.Wait
}

// relayed is a command of the present batch, and its token.
type relayed struct {
	link    *link
	prefix  relay.Prefix
	args    [][]byte
	encoded []byte // nil: the member answers itself
	reply   []byte
}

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
	s.w.after(delay, func() {
		l.atMember(func(r *replica.Replica) {
			for in := resp.NewCommandReader(bytes.NewReader(requests), resp.Options{Buffer: 256}); ; {
				args, err := in.ReadCommand()
				if err != nil {
					break
				}
				l.inbox = append(l.inbox, args)
			}
			l.serve(r)
		})
	})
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
		if !l.severed {
			s.do(func() { l.app.conn.ReceiveLink(l.number, replies) })
		}
		if cut {
			l.sever()
		}
	})
}

// serve begins the next batch: writes with the commands that need no replica, or one other command.
func (l *link) serve(r *replica.Replica) {
	if l.ended || len(l.batch) > 0 || len(l.inbox) == 0 {
		return
	}
	submit, counted := r.Submit, false
	for len(l.inbox) > 0 {
		c, p := l.prepare(r, l.inbox[0])
		alone := c.encoded != nil && (!p.Write || p.Blocks() || r.Splits(len(c.encoded)) || !r.Serves() || !r.Numbers())
		if alone && len(l.batch) > 0 {
			break
		}
		if bytes.Equal(c.args[0], []byte("DISKV.EXEC")) {
			l.queued = nil
		}
		l.inbox = l.inbox[1:]
		l.batch = append(l.batch, c)
		switch {
		case c.encoded == nil:
		case !r.Serves() || !r.Numbers():
			c.reply = []byte("-CLUSTERDOWN this member does not serve\r\n")
		case p.Grows && l.s.dice.chance(0.08):
			c.reply = []byte("-" + noRoom + "\r\n")
		case c.prefix.Seq == 0 && relay.IsPlainPop(c.args[0]):
			c.reply = []byte("-ERR below level 0.6 a failure could lose this job\r\n")
		case p.Blocks():
			l.await(r, c)
		case p.Write:
			if c.prefix.Seq != 0 && !alone {
				p.Command.OpensCount, p.Command.Counted = !counted, counted
				p.Command.ReplyBound = math.MaxUint32
				c.encoded, counted = p.Command.Append(nil), true
			}
			submit(c, c.encoded)
			submit = r.SubmitNext
		default:
			r.ReadHere(c, c.encoded, &replica.Allowance{Bytes: 1 << 20})
		}
		if alone || relay.Interrupts(c.reply) {
			break
		}
	}
	l.finishBatch()
}

// prepare encodes a command for the replica, or answers it.
func (l *link) prepare(r *replica.Replica, words [][]byte) (c *relayed, p kv.Prepared) {
	c = &relayed{link: l}
	c.prefix, c.args = relay.Cut(words)
	switch name := string(c.args[0]); {
	case name == relay.Begin:
		l.s.relays[string(c.args[1])] = l
		c.reply = identityOf(l.at, r)
	case name == "DISKV.SESSION":
		c.reply = []byte("-CLUSTERDOWN no leader\r\n")
		if leader := l.s.w.leader(); leader != nil {
			now, _ := leader.rep.LeaderTime()
			c.reply = resp.AppendBulkString(nil, kv.NewSessionID(now, l.s.dice.Uint64()).String())
		}
	case name == "HELLO":
		c.reply = []byte("%0\r\n")
	case name == "MULTI":
		l.queued, c.reply = [][][]byte{}, []byte("+OK\r\n")
	case name == "EXEC":
		c.args = kv.TransactionArgs(nil, nil, l.queued)
	case l.queued != nil:
		l.queued, c.reply = append(l.queued, c.args), []byte("+QUEUED\r\n")
	}
	if c.reply != nil {
		return c, p
	}
	p, c.reply = kv.Prepare(c.args)
	p.Command.MaxValue = proxiedLimit
	if c.prefix.Seq != 0 {
		p.Command.Session, p.Command.Seq = must(kv.ParseSessionID(c.prefix.Session)), c.prefix.Seq
		p.Command.Owner, p.Write = kv.OwnedByProxy, true
		if _, known := l.s.numbered[c.receipt()]; !known {
			l.s.numbered[c.receipt()] = l.at.machine().store.LogTime()
		}
	}
	c.encoded = p.Command.Append(nil)
	return c, p
}

// await lets a pop wait. Its worker has no timeout, and leaves instead.
func (l *link) await(r *replica.Replica, c *relayed) {
	if c.prefix.Seq == 0 {
		c.reply = []byte("-ERR below level 0.6 this member would have to return the job itself\r\n")
		return
	}
	l.wait = r.Await(c, c.encoded, c.prefix.Ticket)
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
	switch c.reply = bytes.Clone(r.Data); {
	case r.Outcome == replica.Unknown:
		c.reply = []byte("-UNKNOWNRESULT the outcome is open\r\n")
	case r.Outcome != replica.Done || len(r.Data) == 0 || waited && kv.StillWaits(r.Data) || string(r.Data) == kv.SentBack:
		c.reply = []byte("-TRYAGAIN the command was not executed\r\n")
	case bytes.Contains(r.Data, []byte(relay.CannotHold)):
		w.mark("proxy: write undone for its reply")
	case string(r.Data) != relay.Revoked:
	case waited:
		w.mark("proxy: old wait finds its number used")
	case l.severed:
		w.mark("proxy: late round finds its numbers used")
	}
	if code := relay.Code(c.reply); code == kv.CodeSessionExpired || code == kv.CodeSessionInvalid {
		l.s.excuses++
	}
	if l.s.bulky && relay.Code(c.reply) == kv.CodeReplyNotKept && l.at.machine().store.LogTime()-l.s.numbered[c.receipt()] >= int64(time.Minute) {
		l.s.reclaimed = true
	}
	l.finishBatch()
}

// finishBatch sends the replies of a batch that has them all.
func (l *link) finishBatch() {
	if len(l.batch) == 0 || slices.ContainsFunc(l.batch, func(c *relayed) bool { return c.reply == nil }) {
		return
	}
	var replies []byte
	for _, c := range l.batch {
		if !l.ended {
			replies = append(replies, c.reply...)
		}
		l.ended = l.ended || relay.Interrupts(c.reply)
	}
	l.batch = nil
	if len(replies) > 0 {
		l.answer(replies)
	}
	l.atMember(l.serve)
}

// proxied reports whether a command of the log is that of a relay.
func proxied(command []byte) bool {
	cmd, err := kv.DecodeCommand(command)
	return err == nil && cmd.MaxValue == proxiedLimit
}
