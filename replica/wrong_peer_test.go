package replica

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"diskv/paxos"
	"diskv/tests/support/size"
)

// A peer may have any history. So the messages of a running group get other numbers and bytes, and no
// member may panic.
func TestNoMessageOfAPeerEndsAMember(t *testing.T) {
	for seed := range size.Pick[uint64](30, 200) {
		garbleMessages(t, seed)
	}
}

func FuzzMessagesOfAPeer(f *testing.F) {
	f.Add(uint64(1000))
	f.Fuzz(garbleMessages)
}

func garbleMessages(t *testing.T, seed uint64) {
	t.Helper()
	dice := rand.New(rand.NewPCG(seed, 1))
	g := newRig(t, 3, Options{SnapshotMinBytes: 200, WindowBytes: 1 + 2000*int(seed%2)})
	g.numbering = true
	g.startAll()
	g.run(time.Second)
	defer func() {
		if p := recover(); p != nil {
			t.Logf("seed %d", seed)
			panic(p)
		}
	}()
	wrong := paxos.ReplicaID(dice.IntN(3))
	g.filter = func(e paxos.Envelope) bool {
		if _, chunk := e.Message.(paxos.SnapshotChunk); e.From != wrong || chunk || dice.IntN(8) != 0 { // a file has its checksum
			return true
		}
		m := reflect.New(reflect.TypeOf(e.Message)).Elem()
		m.Set(reflect.ValueOf(e.Message))
		garble(dice, m)
		e.Message = m.Interface().(paxos.Message)
		if e, err := paxos.DecodeEnvelope(paxos.AppendEnvelope(nil, e)); err == nil {
			g.members[e.To].r.Receive(e)
			g.members[e.To].carryOut()
		}
		return false
	}
	for i := range 40 {
		switch m := g.members[dice.IntN(3)]; dice.IntN(12) {
		case 0:
			m.restart()
		case 1:
			g.isolate(m)
		case 2, 3:
			g.heal()
		case 4:
			m.r.TransferLeadership()
		case 5:
			m.r.ReadHere(i, []byte("get k"), &Allowance{Bytes: 100})
		default:
			m.r.Submit(i, []byte("set k value"))
		}
		g.run(50 * time.Millisecond)
	}
}

// garble changes one number, flag or length below v. It does not write to the arrays of slices.
func garble(dice *rand.Rand, v reflect.Value) {
	edges := []uint64{0, 1, 1 << 31, 1<<63 - 1, 1 << 63, 1<<64 - 1}
	number := func(old uint64) uint64 {
		if dice.IntN(3) == 0 {
			return edges[dice.IntN(len(edges))]
		}
		return old + uint64(dice.IntN(9)) - 4
	}
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanUint():
		v.SetUint(number(v.Uint()))
	case v.CanInt():
		v.SetInt(int64(number(uint64(v.Int()))))
	case kind == reflect.Struct && v.NumField() > 0:
		garble(dice, v.Field(dice.IntN(v.NumField())))
	case kind == reflect.Array:
		garble(dice, v.Index(dice.IntN(v.Len())))
	case kind == reflect.Slice && v.Len() > 0 && dice.IntN(4) == 0:
		v.SetLen(dice.IntN(v.Len()))
	case kind == reflect.Slice && v.Len() > 0:
		v.Set(reflect.AppendSlice(reflect.Zero(v.Type()), v))
		garble(dice, v.Index(dice.IntN(v.Len())))
	}
}
