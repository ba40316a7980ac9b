package workload

import (
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// residentTimeout is longer than every fault, and than the time after which a member gives up
// a command. So a resident breaks no connection by itself.
const residentTimeout = 30 * time.Second

// visitor is a plain connection of a resident: a client that returns to its own member after
// every failure, even if that member is isolated.
type visitor struct {
	*actor
	conn  *process.Conn
	addr  string
	pid   string // of the member, once a worker has asked for it
	next  string // the address of a redirection
	ended bool
}

// reside calls step until the load stops. Its pauses are slowness times as long as those of
// other clients.
func (a *actor) reside(home string, slowness time.Duration, step func(*visitor)) {
	a.slowness = slowness
	for addr := home; a.pause(); {
		v := &visitor{actor: a, addr: addr, next: home}
		if conn, err := process.Dial(addr); err == nil {
			v.conn, conn.Timeout = conn, residentTimeout
			for step(v); !v.ended && a.pause(); {
				step(v)
			}
			conn.Close()
		}
		addr = v.next
	}
}

// exchange sends commands in one write, and returns their replies up to the first failure of
// the connection. A failure or a redirection ends the visit.
func (v *visitor) exchange(commands ...[]string) ([]resp.Value, error) {
	if err := v.sendAll(commands...); err != nil {
		return nil, err
	}
	return v.receiveAll(len(commands))
}

func (v *visitor) sendAll(commands ...[]string) error {
	var out []byte
	for _, command := range commands {
		out = resp.AppendArray(out, len(command))
		for _, arg := range command {
			out = resp.AppendBulkString(out, arg)
		}
	}
	err := v.conn.SendRaw(string(out), len(commands))
	v.ended = v.ended || err != nil
	return err
}

func (v *visitor) receiveAll(n int) (replies []resp.Value, _ error) {
	for range n {
		reply, err := v.conn.Receive()
		if err != nil {
			v.ended = true
			return replies, err
		}
		if words := strings.Fields(string(reply.Str)); reply.Err() != nil && len(words) == 3 && words[0] == "MOVED" {
			v.next, v.ended = words[2], true
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

// operate executes one operation on a key of the pool.
func (v *visitor) operate(p *pool) { v.perform(v.beginIn(p, false)) }

// perform executes and ends an operation of one command.
func (v *visitor) perform(c *call) {
	replies, err := v.exchange(c.command())
	v.record(&c.Op, c.setResult(replyAt(replies, 0, err)))
	v.end(c)
}

// replyAt returns a reply of an exchange, or the failure that came before it.
func replyAt(replies []resp.Value, i int, broken error) (resp.Value, error) {
	if i < len(replies) {
		return replies[i], nil
	}
	return resp.Value{}, broken
}

// addResidents starts the residents of every member.
func (l *Load) addResidents(spawn func(func(*actor))) {
	const slow, slower = 3, 10
	reside := func(addr string, slowness time.Duration, step func(*visitor)) {
		spawn(func(a *actor) { a.reside(addr, slowness, step) })
	}
	// The death of a member excuses one job for each of its workers. The queues of the
	// other members therefore show every loss that a shared queue might hide.
	var queues []*pool
	for i := range len(l.o.Members) + 1 {
		queues = append(queues, l.addPool(1, queueKinds(i)...))
	}
	ledgers, pipelines, cache := l.addPool(2, ledgerKind(l.o.Sharded)), l.addPool(0), l.addPool(2, cacheKind)
	for i, addr := range l.o.Members {
		reside(addr, 1, func(v *visitor) { v.work(queues[0]) })
		reside(addr, 1, func(v *visitor) { v.work(queues[i+1]) })
		reside(addr, slow, func(v *visitor) { v.operate(queues[v.random.IntN(len(queues))]) })
		reside(addr, slow, func(v *visitor) { v.transact(ledgers) })
		reside(addr, slower, func(v *visitor) { v.pipeline(pipelines) })
		if !l.o.Sharded {
			reside(addr, slow, func(v *visitor) { v.operate(cache) })
		}
	}
	if !l.o.Sharded { // a full group takes no more shards
		spawn((*actor).limitMemory)
	}
}
