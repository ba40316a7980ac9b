package sim

import (
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/shard/migrate"
)

// In some runs the receivers of frozen shards run out of memory, and operators call moves off, with or without that reason.
// The rules of [moves] must hold all the same.

// disturb may do both to the receiver of a batch that has just been frozen.
func (v *moves) disturb(id streamID) {
	w, d := v.w, v.dice
	receiver := w.stores[id.to-1]
	if w.calm || w.seed%5 == 0 || !d.chance(0.8) {
		return
	}
	v.stream(id).slowUntil = w.now + d.around(200*time.Millisecond) // or the batch would arrive before the order
	if leader := receiver.leader(); leader != nil && d.chance(0.3) {
		receiver.printf("the memory vanishes")
		for _, n := range receiver.nodes {
			n.resources = replica.Resources{MemoryLimit: uint64(leader.machine().Memory())}
			w.after(d.around(2*time.Second), func() { n.resources = replica.Resources{} })
		}
	}
	for _, delay := range []time.Duration{time.Millisecond, time.Second} {
		w.after(d.around(delay), receiver.callOff)
	}
}

// callOff gives the order of an operator to the leader.
func (w *group) callOff() {
	n := w.leader()
	if n == nil || w.calm {
		return
	}
	w.printf("operator: call off")
	n.put(func(*replica.Replica) { n.loop.Mover().CallOff() })
}

// thaw returns the reply to DISKV.THAW.
func (n *node) thaw(m *machine, args [][]byte) []byte {
	if n.led {
		return n.loop.Mover().AnswerThaw(m.store, args)
	}
	if st := n.rep.Status(); n.leaderIn(&st) != nil && st.Leader != n.id {
		return resp.AppendError(nil, "MOVED 0 "+n.leaderIn(&st).address(false))
	}
	return resp.AppendError(nil, migrate.CodeNotYet+" the group has no leader")
}

// thawed records the shards that a command has returned to service.
func (v *moves) thawed(m *machine, old kv.Migration) {
	for _, d := range m.migration.Outgoing {
		if before, _ := findDeparture(old.Outgoing, d); d.Shards < before.Shards {
			v.w.mark("cluster: shards thawed")
			v.hasThawed = true
			m.node.w.printf("%d shards of config %d for group %d have thawed", before.Shards-d.Shards, d.Config, d.To.ID)
		}
	}
}
