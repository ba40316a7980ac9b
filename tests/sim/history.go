package sim

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"diskv/internal/redis/resp"
	"diskv/tests/support/bag"
)

// value is the expected value of a key.
type value struct {
	text     string
	there    bool
	volatile bool // the value may expire at any time
	balances balances
}

// step is the sequential specification of an operation. It reports whether the operation
// can have returned its reply for the value v, and returns the next value. An unknown reply
// matches any result.
func (o *operation) step(v value) (bool, value) {
	if o.key[0] == keyBank {
		return o.bankStep(v)
	}
	if o.backlog != nil {
		return o.backlogStep(v)
	}
	if o.module == filter || o.module == document && !o.reads() {
		return o.moduleStep(v)
	}
	known := o.ret != never
	is := func(want []byte) bool { return !known || o.reply == string(want) }
	var b [64]byte
	switch o.verb {
	case verbPut:
		return is(o.stored()), value{text: o.arg, there: true}
	case verbPutFor:
		return is(o.stored()), value{text: o.arg, there: true, volatile: true}
	case verbAppend:
		text, n := o.bag.Added(v.text, o.arg)
		v.text, v.there = text, true
		return is(resp.AppendInt(b[:0], n)), v
	case verbDelete:
		n := int64(0)
		if v.there {
			n = 1
		}
		return is(resp.AppendInt(b[:0], n)), value{}
	case verbIncr:
		n, _ := strconv.ParseInt(v.text, 10, 64)
		n++
		return is(resp.AppendInt(b[:0], n)), value{text: strconv.FormatInt(n, 10), there: true}
	case verbTransact:
		if o.changedNothing() {
			return true, v // a transaction may always fail, because a migration suffices
		}
		n, _ := strconv.ParseInt(v.text, 10, 64)
		text := strconv.FormatInt(n+1, 10)
		want := resp.AppendBulkString(resp.AppendSimple(resp.AppendArray(b[:0], 2), "OK"), text)
		return o.result() == string(want), value{text: text, there: true}
	default:
		if v.volatile && o.reply == string(resp.AppendNull(b[:0])) {
			return true, value{}
		}
		if !v.there {
			return is(resp.AppendNull(b[:0])), v
		}
		return is(resp.AppendBulkString(nil, v.text)), v
	}
}

// result returns the reply. If the client did not receive it, result returns the one in the
// log.
func (o *operation) result() string {
	if o.ret == never {
		return o.outcome
	}
	return o.reply
}

// changedNothing reports whether a transaction failed because its key had changed.
func (o *operation) changedNothing() bool { return o.result() == string(resp.AppendNull(nil)) }

var modelSeed = maphash.MakeSeed()

// model describes one key for the linearizability check.
var model = porcupine.Model{
	Init: func() any { return value{} },
	Step: func(state, input, _ any) (bool, any) {
		ok, next := input.(*operation).step(state.(value))
		return ok, next
	},
	Hash: func(state any) uint64 { return maphash.Comparable(modelSeed, state.(value)) },
}

// checkHistory checks the clients' results, key by key.
func (w *world) checkHistory() {
	byKey := make(map[string][]*operation)
	var keys []string
	for _, op := range w.history {
		if op.call == 0 && op.ret == 0 || !op.modelled() {
			continue
		}
		if byKey[op.key] == nil {
			keys = append(keys, op.key)
		}
		byKey[op.key] = append(byKey[op.key], op)
	}
	for _, key := range keys {
		switch key[0] {
		case keyTimed:
			w.checkTimed(byKey[key])
		case keyLock:
			w.checkLock(byKey[key])
		default:
			w.checkKey(key, byKey[key])
		}
	}
}

// ranks is the number of places in the history for the writes of one instant.
const ranks = 1 << 16

// checkKey checks the operations on one key.
func (w *world) checkKey(key string, ops []*operation) {
	history := make([]porcupine.Operation, 0, len(ops))
	set := never // the time from which an expiring value certainly existed
	for _, op := range ops {
		if op.verb == verbPutFor {
			set = min(set, op.ret)
		}
		if key[0] == keyBank && op.reads() && op.ret != never {
			op.seen = balancesOf(must(parseReply([]byte(op.reply))))
		}
		if op.bag != bag.String && op.reads() && op.ret != never {
			v := must(parseReply([]byte(op.reply)))
			op.reply = string(resp.AppendValue(nil, op.bag.AsString(v)))
		}
	}
	for _, op := range ops {
		ret := op.ret
		if ret == never {
			// The log shows whether the operation was executed. The first member that
			// applied it gives the latest possible time.
			if ret = op.applied; ret == 0 {
				continue
			}
		}
		if key[0] == keyBank && !op.reads() && !op.changedNothing() {
			w.mark("members: transaction on several keys")
		}
		if op.reads() && op.call > set && op.reply == string(resp.AppendNull(nil)) {
			w.mark("expiry seen")
		}
		call, end := int64(op.call)*ranks, int64(ret)*ranks+ranks-1
		if op.request != nil && !op.reads() {
			// A member may hold dozens of plain writes at once, and a search of all their orders
			// would not end. The log has the order, and check_requests.go puts it before the reply.
			call = int64(op.applied)*ranks + op.request.rank
			end = call
		}
		if op.rider != nil {
			if instant, ok := op.rider.place(); ok {
				call, end = instant, instant
			}
		}
		history = append(history, porcupine.Operation{ClientId: op.client, Input: op, Call: call, Return: end})
	}
	switch linearizable(history) {
	case porcupine.Illegal:
		w.fail("the history of key %s is not linearizable:\n%s", key, describeHistory(ops))
	case porcupine.Unknown:
		w.fail("the history of key %s could not be checked within a minute", key)
	}
	if key[0] == keyList {
		w.checkMarkers(key, ops)
	}
}

// linearizable checks a history. A search that places a slow write too early tries all subsets of the concurrent
// reads before it notices. So a first search has each write at the instant of its execution. That only shortens
// intervals, and an order that it finds is therefore one of the true history.
func linearizable(history []porcupine.Operation) porcupine.CheckResult {
	narrowed := slices.Clone(history)
	for i := range narrowed {
		h := &narrowed[i]
		op := h.Input.(*operation)
		if first, last := int64(op.applied)*ranks, int64(op.applied)*ranks+ranks-1; !op.reads() && h.Call <= first && last <= h.Return {
			h.Call, h.Return = first, last
		}
	}
	if porcupine.CheckOperationsTimeout(model, narrowed, 10*time.Second) == porcupine.Ok {
		return porcupine.Ok
	}
	return porcupine.CheckOperationsTimeout(model, history, time.Minute)
}

// checkMarkers counts the markers in the last read of a list. A marker must occur exactly
// once if its append was executed, and not at all otherwise.
func (w *world) checkMarkers(key string, ops []*operation) {
	var last *operation
	for _, op := range ops { // in the order of their calls
		if op.reads() {
			last = op
		}
	}
	if last == nil || last.ret == never || last.module == filter {
		return
	}
	_, text, _ := strings.Cut(last.reply, "\r\n")
	text = "," + strings.ReplaceAll(text, ",", ",,") // every marker ends with a comma
	for _, op := range ops {
		if op.verb != verbAppend {
			continue
		}
		n := strings.Count(text, ","+op.arg)
		if n > 1 || n == 0 && op.applied != 0 && op.applied < last.call {
			w.fail("key %s: %v, which was applied at %v, is in the last read %d times", key, op, op.applied, n)
		}
	}
}

func describeHistory(ops []*operation) string {
	var b strings.Builder
	for _, op := range ops {
		ret := "never"
		if op.ret != never {
			ret = op.ret.String()
		}
		fmt.Fprintf(&b, "  client %d  %v to %s  %v  %q\n", op.client, op.call, ret, op, op.reply)
	}
	return b.String()
}
