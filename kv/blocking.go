package kv

import (
	"bytes"
	"math"
	"slices"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/probe"
	"diskv/kv/internal/types/stream"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// plenty is a supply that meets the demand of all waiters, and maxDemand the largest demand
// of one.
const plenty, maxDemand = math.MaxInt64, math.MaxInt32

// The bounds of [Wait.Renewal], in ms. Each renewal is an entry of the log.
const minRenewal, maxRenewal = 100, 1000

// Wait describes the condition for which a blocking command waits.
type Wait struct {
	Timeout int64 // ms; 0: none
	// Renewal is the time in ms after which the wait must begin again, or 0. The entries that XREADGROUP
	// takes with CLAIM become idle without any command, so nothing else would wake it.
	Renewal int64

	keys   [][]byte
	wants  waitKind
	demand int64    // the most elements that the command takes
	target [][]byte // the key that gets the element, if there is one
	atLast bool     // it takes from the tail of a list
}

// Keys returns the awaited keys. The caller must not change them.
func (w *Wait) Keys() [][]byte { return w.keys }

// NeedsKeys reports whether the deletion of a key ends the wait.
func (w *Wait) NeedsKeys() bool { return w.wants.kind == TypeStream && !w.wants.shared }

// waitKind is the kind of elements that waiters expect in a key.
type waitKind struct {
	kind   Type
	group  string // of XREADGROUP
	shared bool   // XREAD takes nothing away
	short  int64  // so many elements are too few, as for BLMOVEM with EXACTLY
}

// Blocks reports whether the command asks to wait instead of answering null.
func (p *Prepared) Blocks() bool { return blocks(p.spec, p.Command.Args) }

func blocks(s *Spec, args [][]byte) bool {
	switch {
	case s == nil || s.Flags&Blocking == 0:
		return false
	case s.Flags&command.Moves != 0 && command.ElementType(s) == TypeZSet:
		return !bytes.Equal(args[1], args[2]) // no member ever moves to its own sorted set
	}
	return !command.ReadsStreams(s) || command.HasBlockOption(s, args)
}

// Wait describes a command that [Prepared.Blocks].
func (p *Prepared) Wait() Wait {
	s, args := p.spec, p.Command.Args
	w := Wait{keys: s.Keys(args), wants: waitKind{kind: command.ElementType(s)}, demand: 1}
	if !command.ReadsStreams(s) {
		d := demandOf(s, args, w.keys)
		w.Timeout = d.Timeout
		w.keys = d.Keys
		w.demand = d.Count
		w.wants.short = max(d.Least-1, 0)
		w.target = d.Target
		w.atLast = d.AtLast
	} else {
		r, _ := command.ParseStreamRead(s, args)
		w.Timeout, w.demand = r.Timeout, r.Count
		w.wants.group, w.wants.shared = string(r.Group), !r.Grouped
		if r.Claims {
			w.Renewal = min(max(r.MinIdle/4, minRenewal), maxRenewal)
		}
	}
	if w.demand < 1 || w.demand > maxDemand {
		w.demand = maxDemand
	}
	return w
}

// demandOf asks a blocking command that reads no streams for what it waits.
func demandOf(s *Spec, args, keys [][]byte) command.Demand {
	p := probe.Borrow()
	defer p.Return()
	p.Demand = command.Demand{Keys: keys, Count: 1}
	p.Call.Args = args
	p.Call.Wait = &p.Demand
	p.Call.Run(s)
	return p.Demand
}

// Refundable reports whether [Wait.Refund] undoes the command completely.
func (w *Wait) Refundable() bool { return w.wants.kind != TypeStream && w.target == nil }

// Refund returns the command that puts the elements of a reply back, for a client that has
// gone. It returns nil if they are still in the state, as after BLMOVE and XREADGROUP.
func (w *Wait) Refund(reply resp.Value) (args [][]byte) {
	if !w.Refundable() || len(reply.Elems) < 2 {
		return nil
	}
	key := reply.Elems[0].Str
	switch {
	case w.wants.kind == TypeZSet:
		args = [][]byte{[]byte("ZADD"), key, []byte("NX")}
	case w.atLast:
		args = [][]byte{[]byte("RPUSH"), key}
	default:
		args = [][]byte{[]byte("LPUSH"), key}
	}
	return appendBackward(args, reply.Elems[1:]) // which also puts each score before its member
}

func appendBackward(args [][]byte, values []resp.Value) [][]byte {
	for _, v := range slices.Backward(values) {
		switch v.Kind {
		case resp.KindArray:
			args = appendBackward(args, v.Elems)
		case resp.KindDouble:
			args = append(args, strconv.AppendFloat(nil, v.Double, 'g', -1, 64))
		default:
			args = append(args, v.Str)
		}
	}
	return args
}

// Pin gives an XREAD the IDs from [WaitingClient.Blocked], if there are any.
func (p *Prepared) Pin(ids []byte) {
	args := p.Command.Args
	if pinned := bytes.Fields(ids); len(pinned) > 0 && len(pinned) < len(args) {
		p.Command.Args = slices.Concat(args[:len(args)-len(pinned)], pinned)
	}
}

// StillWaits reports whether the reply to an attempt means that the command found nothing.
func StillWaits(reply []byte) bool {
	return resp.Kind(reply[0]) == resp.KindNull || resp.Kind(reply[0]) == resp.KindSimple
}

// inspect shows a database to look, without any effect. It never waits for the disk, because the leader calls it between
// commands. So it returns an error if look has needed a value that is not in memory, and the findings of look are then void.
func (s *Store) inspect(db uint8, look func(c *command.Call)) error {
	step := s.values.Suspend()
	defer s.values.Resume(step)
	return s.look(db, look)
}

// look is [Store.inspect] within the running step, which decides whether it waits for the disk.
func (s *Store) look(db uint8, look func(c *command.Call)) error {
	p := probe.Borrow()
	defer p.Return()
	p.Budget = work.For(0)
	p.Call = command.Call{
		Spec: &inspectionSpec, Crossed: true, Logged: true, NoTouch: true, Inspects: true,
		Log: s.now(), Now: s.now(), Budget: &p.Budget,
	}
	s.connect(&p.Call, db)
	p.Call.Lookups = &p.Lookups
	look(&p.Call)
	return p.Budget.Missing()
}

var inspectionSpec = Spec{Flags: command.TakesSealed}

// mayWait reports whether only a lack of elements can keep a new waiter from succeeding.
// Otherwise it needs an ordinary execution, which reports its error or reads a history.
//
// A stream on disk may wait. Its first attempt follows at once, and has the reply of an ordinary execution unless it finds nothing.
func (s *Store) mayWait(w *Waiter) (may bool) {
	if w.Write && (w.Command.FewReplicas || s.replicaOf.ReadOnly()) || w.Grows && s.memory().LacksFor(w.spec, w.Command.Args, nil) {
		return false
	}
	if s.drain.InUse() && s.memory().PausesWorker(w.spec, w.Command.Args) {
		return false
	}
	err := s.inspect(w.Command.DB, func(c *command.Call) {
		may = hasOnly(c, w.keys, w.wants.kind)
		if may && w.wants.kind == TypeStream {
			r, _ := command.ParseStreamRead(w.spec, w.Command.Args)
			may = stream.MayWait(c, &r)
		}
	})
	return may || err != nil
}

// hasOnly reports whether each of the keys is absent or has a type. It needs no value.
func hasOnly(c *command.Call, keys [][]byte, kind Type) bool {
	for _, key := range keys {
		if it, found := c.Peek(key); found && it.Kind() != kind {
			return false
		}
	}
	return c.Going()
}

// recordWaiter counts a new waiter of a plain group, if a sharded one would refuse it. now is log time in µs.
func (s *Store) recordWaiter(w *Waiter, now int64) {
	if !s.Sharded() {
		s.stats.clusterCheck.RecordWaiter(commands, &w.Command, w.keys, now/1000+s.wallOffset)
	}
}

// refuses reports whether a waiter fits only a plain group, and this one is sharded.
func (s *Store) refuses(w *Waiter) bool { return s.Sharded() && (w.Crossed || w.Command.DB != 0) }

// announces reports whether a new waiter needs an attempt although it may wait: a read of a
// consumer group creates its consumer, or shows that the consumer is alive.
func (s *Store) announces(w *Waiter) (records bool) {
	if w.wants.kind != TypeStream || w.wants.shared {
		return false
	}
	err := s.inspect(w.Command.DB, func(c *command.Call) {
		c.Waiting = true
		r, _ := command.ParseStreamRead(w.spec, w.Command.Args)
		records = stream.RecordsConsumer(c, &r)
	})
	return records || err != nil
}

// supply returns the number of elements that the waiters of a kind can take from a key. It
// is plenty if all of them must get an error. It fails like [Store.inspect].
func (s *Store) supply(db uint8, key []byte, from waitKind) (n int64, _ error) {
	switch {
	case !s.shards.Serves(shard.Of(key)):
		return 0, nil // the waiters follow the shard
	case s.replicaOf.ReadOnly():
		return plenty, nil
	}
	err := s.inspect(db, func(c *command.Call) { n = countElements(c, key, from) })
	return n, err
}

func countElements(c *command.Call, key []byte, from waitKind) int64 {
	switch from.kind {
	case TypeList:
		l := draft.Open(c, key, TypeList)
		if n := int64(l.Count()); n > from.short {
			return n
		}
		return 0
	case TypeZSet:
		z := draft.OpenSortedSet(c, key)
		return int64(z.Len())
	case TypeStream:
		if n, exists := stream.Undelivered(c, key, []byte(from.group)); exists {
			return int64(n)
		}
		return plenty
	default:
		panic("kv: nobody can wait for a " + from.kind.String())
	}
}
