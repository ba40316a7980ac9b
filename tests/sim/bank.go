package sim

import (
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
)

// A bank is a set of keys, its accounts, that transactions read and change together. The
// history treats the bank as one object. So a linearizable history of a bank is a strictly
// serializable history of its transactions.
const accounts = 3

// balances has the value of each account. A missing key counts as 0.
type balances [accounts]int64

// transfer moves an amount between two accounts.
type transfer struct {
	from, to int
	amount   int64
}

func drawTransfer(d dice) transfer {
	from := d.IntN(accounts)
	return transfer{from: from, to: (from + 1 + d.IntN(accounts-1)) % accounts, amount: 1 + d.Int64N(1000)}
}

func (o *operation) account(i int) string { return o.key + "." + strconv.Itoa(i) }

// bankArgs returns the command for a phase of an operation on a bank. verbGet reads all
// accounts in a transaction. verbTransact watches and reads them, and then rotates their values.
func (o *operation) bankArgs(phase int) []string {
	a, b, c := o.account(0), o.account(1), o.account(2)
	switch {
	case o.verb == verbTransfer:
		amount := strconv.FormatInt(o.transfer.amount, 10)
		return []string{"DISKV.EXEC", a, "0", "3", "DECRBY", o.account(o.transfer.from), amount, "3", "INCRBY", o.account(o.transfer.to), amount}
	case o.verb == verbGet:
		return []string{"DISKV.EXEC", a, "0", "2", "GET", a, "2", "GET", b, "2", "GET", c}
	case phase == phaseWatch:
		return []string{"DISKV.WATCH", a, b, c}
	case phase == phaseGet:
		return []string{"MGET", a, b, c}
	}
	args := []string{"DISKV.EXEC", a, "3", o.token, a, o.token, b, o.token, c}
	for i, n := range o.seen.rotated() {
		args = append(args, "3", "SET", o.account(i), strconv.FormatInt(n, 10))
	}
	return args
}

func (b balances) rotated() balances { return balances{b[1], b[2], b[0]} }

// balancesOf reads an array of numbers, strings and nulls.
func balancesOf(v resp.Value) (b balances) {
	for i, e := range v.Elems {
		b[i] = e.Int
		if len(e.Str) > 0 {
			b[i] = must(strconv.ParseInt(string(e.Str), 10, 64))
		}
	}
	return b
}

// bankStep is the sequential specification of the operations on a bank; see step.
func (o *operation) bankStep(v value) (bool, value) {
	b := &v.balances
	switch o.verb {
	case verbTransfer:
		t := o.transfer
		b[t.from] -= t.amount
		b[t.to] += t.amount
		return o.result() == string(resp.AppendInt(resp.AppendInt(resp.AppendArray(nil, 2), b[t.from]), b[t.to])), v
	case verbTransact:
		if o.changedNothing() {
			return true, v
		}
		return *b == o.seen && strings.Count(o.result(), "+OK") == accounts, value{balances: b.rotated()}
	default:
		return *b == o.seen, v
	}
}
