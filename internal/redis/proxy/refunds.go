package proxy

import (
	"cmp"
	"slices"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
)

// A job returns to its queue if its reply will never reach the application: the worker of a blocking pop has left, or a
// pop has got UNKNOWNRESULT.
//
// A refund pushes the job at the end from which it was taken, so the last job must return first. The connections revoke their pops
// in any order. So each one first sends the receipts of the later pops that are yet to return. A pop returns only once, and
// its own revocation still follows, so a lost receipt can only change the order.

// refundDelay lets the connections that lose their login in one failover return their jobs in one message.
const refundDelay = 200 * time.Millisecond

// rank is the place of a pop in the order in which the group serves them.
type rank struct {
	ticket int64  // 0: no member has let it wait
	number uint64 // counts the operations of the proxy
}

// compare orders two ranks. A pop that has not waited has found a job which no waiting one wanted, so it comes last.
func (t rank) compare(other rank) int {
	return cmp.Or(cmp.Compare(uint64(t.ticket-1), uint64(other.ticket-1)), cmp.Compare(t.number, other.number))
}

func (c *command) rank() rank { return rank{c.wait.ticket, c.session.operation} }

// refunds has the unsettled pops of closed connections, in the order of their ranks.
type refunds struct {
	pops   []*command
	sendAt time.Duration // of the receipts of those that have just lost their login
}

func (r *refunds) search(pop *command) (place int, found bool) {
	return slices.BinarySearchFunc(r.pops, pop.rank(), func(other *command, t rank) int { return other.rank().compare(t) })
}

// add adds the pops among the operations of a connection that has just closed.
func (r *refunds) add(operations []*command) {
	for _, cmd := range operations {
		if cmd.wait != nil {
			place, _ := r.search(cmd)
			r.pops = slices.Insert(r.pops, place, cmd)
		}
	}
}

// remove is the inverse of add. The operations must still have their sessions.
func (r *refunds) remove(operations []*command) {
	for _, cmd := range operations {
		if cmd.wait == nil {
			continue
		}
		if place, found := r.search(cmd); found {
			r.pops = slices.Delete(r.pops, place, place+1)
		}
	}
}

// behind returns the receipts of the pops that follow one, the last one first, as many as fit into one command.
func (r *refunds) behind(pop *command) (list []byte) {
	place, found := r.search(pop)
	if !found {
		return nil
	}
	later := r.pops[place+1:]
	for _, other := range slices.Backward(later[max(len(later)-relay.MaxReceipts, 0):]) {
		list = relay.AppendReceipt(list, other.session.id, other.session.seq)
	}
	return list
}

// sendLaterRefunds appends the command that returns the jobs behind those of a closed connection, and returns the number of its replies.
func (c *Conn) sendLaterRefunds() (replies int) {
	first := slices.IndexFunc(c.queue, func(cmd *command) bool { return cmd.wait != nil })
	if !c.closing || first < 0 {
		return 0
	}
	list := c.refunds.behind(c.queue[first])
	if list == nil {
		return 0
	}
	c.link.requests = resp.AppendCommand(c.link.requests, []byte(relay.Begin), []byte(relay.Refund), list)
	return 1
}

// returnPlainPops lets the pops that end the doubtful commands of a connection return their jobs, as if they had blocked. A pop
// before another write keeps its effect, because that write may have run, and may rely on it.
func (c *Conn) returnPlainPops() {
	for _, cmd := range slices.Backward(c.queue) {
		if !cmd.mayHaveRun() {
			continue
		}
		if cmd.session == nil || !relay.IsPlainPop(cmd.args[0]) {
			return
		}
		cmd.wait = new(wait)
		c.sessions.exempt(cmd.session)
	}
}
