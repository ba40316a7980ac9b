package proxy

import (
	"slices"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
)

// The group holds the reply to an operation until the next operation of its session, and sends writes back while it holds too much. So the
// proxy acknowledges the replies of sessions that stay idle. A busy session needs no receipt, unless its reply is large.
//
// A receipt needs no login. It therefore also returns the job of a worker whose password no longer works. Unlike a revocation it
// cannot stop a pop that still waits at the failed member, so the proxy repeats it for longer than any wait.
//
// The replies of a dead proxy give way to others after a minute. So the proxy renews those that it has awaited for long, as on a slow link.
//
// A member ignores the receipt for an operation that it has not applied yet. So only a receipt that is sent after some time is the last one.

const (
	// smallReply is the size up to which the group holds no reply, in either version of RESP.
	smallReply = 16
	// largeReply is the size above which a reply is acknowledged at once.
	largeReply = 4 << 10
	// shortRound is the number of operations up to which a shared session with small replies is not worth a receipt.
	shortRound = 16
	// receiptDelay is the time until the last acknowledgement, and between two tries of any receipt.
	receiptDelay = time.Second
	// renewInterval is the time between two renewals, and the age of an operation that needs one.
	renewInterval = 15 * time.Second
)

// receipt names an operation, and what the group should do with its reply.
type receipt struct {
	option  string // relay.Acknowledge, relay.Renew or relay.Refund
	session *session
	seq     uint64
	sendAt  time.Duration
	lastAt  time.Duration // it ends with the answer to a message from that time on
}

// endOperation ends an operation whose reply of some size the proxy needs no more. A receipt covers all operations of a shared
// session, so it waits for the last one.
func (s *shared) endOperation(of *session, size int) {
	of.replyBytes = max(of.replyBytes, size)
	isLong := of.shared && of.seq%relay.RoundSize >= shortRound
	s.sessions.end(of)
	if of.underWay == 0 && (of.replyBytes > smallReply || isLong) {
		s.acknowledge(of, of.replyBytes)
	}
}

// acknowledge notes that the proxy has no use for the reply to the last operation of a session, or for those of its last round.
func (s *shared) acknowledge(of *session, size int) {
	r := of.receipt
	if r == nil {
		r = &receipt{option: relay.Acknowledge, session: of, sendAt: s.now + receiptDelay}
		of.receipt = r
		s.receipts = append(s.receipts, r)
	}
	r.seq, r.lastAt = of.seq, s.now+receiptDelay
	if size > largeReply || s.draining {
		r.sendAt = s.now
	} else if r.sendAt > s.now {
		r.sendAt = r.lastAt
	}
}

// hurryReceipts lets the acknowledgements go without their delay, because a write lacks the space of their replies.
func (s *shared) hurryReceipts() {
	for _, r := range s.receipts {
		if r.option == relay.Acknowledge && r.sendAt == r.lastAt {
			r.sendAt = min(r.sendAt, s.now)
		}
	}
}

// repeatReceipts acknowledges the replies of the idle sessions again. A member that lags may have ignored even their last receipts.
func (s *shared) repeatReceipts() {
	for _, idle := range s.sessions.withoutReceipt() {
		s.acknowledge(idle, idle.replyBytes)
	}
}

// renewReplies replaces the renewals, if that is due. A pop that waits has no reply.
func (s *shared) renewReplies() {
	if s.now < s.renewAt || !s.members.Ready() {
		return
	}
	s.renewAt = s.now + renewInterval
	s.receipts = slices.DeleteFunc(s.receipts, func(r *receipt) bool { return r.option == relay.Renew })
	var renewed *session // one renewal covers a round
	for _, c := range s.conns {
		for _, cmd := range c.queue {
			waits := cmd.wait != nil && c.link.phase == serving && len(c.link.partial) == 0
			if of := cmd.session; of != nil && of != renewed && !waits && s.now-cmd.numberedAt >= renewInterval {
				renewed = of
				s.receipts = append(s.receipts, &receipt{option: relay.Renew, session: of, seq: of.seq, sendAt: s.now, lastAt: s.now})
			}
		}
	}
}

// refund notes that the elements of a pop must return, although the proxy cannot revoke it.
func (s *shared) refund(pop *command) {
	if pop.wait.orphaned {
		return
	}
	pop.wait.orphaned = true
	of := pop.session
	s.receipts = append(s.receipts, &receipt{option: relay.Refund, session: of, seq: of.seq, sendAt: s.now, lastAt: s.now + maxSettling})
}

// Receipts is a message with some receipts.
type Receipts struct {
	Address string
	Args    [][]byte // the command
	More    bool     // further receipts are due
	entries []*receipt
	numbers []uint64 // that these had
	at      time.Duration
}

// TakeReceipts returns the next message if one is due. [Proxy.Receipted] takes its answer. Without one, the receipts become due again.
func (p *Proxy) TakeReceipts() (m Receipts, due bool) {
	first := slices.IndexFunc(p.receipts, func(r *receipt) bool { return r.sendAt <= p.now })
	if first < 0 || !p.members.Ready() {
		return m, false
	}
	option := p.receipts[first].option
	var list []byte
	var others []*receipt
	for _, r := range p.receipts {
		if r.sendAt > p.now || r.option != option || len(m.entries) == relay.MaxReceipts {
			others = append(others, r)
			m.More = m.More || r.sendAt <= p.now
			continue
		}
		list = relay.AppendReceipt(list, r.session.id, r.seq)
		r.sendAt = p.now + receiptDelay
		m.entries = append(m.entries, r)
		m.numbers = append(m.numbers, r.seq)
	}
	p.receipts = append(others, m.entries...)
	m.Address, m.at = p.members.Accepting(), p.now
	m.Args = [][]byte{[]byte(relay.Begin), []byte(option), list}
	return m, true
}

// Receipted takes the answer to a message. A stopping proxy sends each receipt only once more.
func (p *Proxy) Receipted(m Receipts, reply resp.Value) {
	if reply.Kind != resp.KindInt {
		return
	}
	p.counts.Refunds += reply.Int
	ended := make(map[*receipt]bool)
	for i, r := range m.entries {
		ended[r] = r.seq == m.numbers[i] && (m.at >= r.lastAt || p.draining)
		if ended[r] && r.session.receipt == r {
			r.session.receipt = nil
		}
	}
	p.receipts = slices.DeleteFunc(p.receipts, func(r *receipt) bool { return ended[r] })
}
