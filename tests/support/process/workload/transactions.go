package workload

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// A ledger is a set of strings that only transactions touch. The checker treats it as one
// object, so a linearizable history of the ledger is a strictly serializable one of its
// strings. Its value is those of the strings, joined by columnEnd.
//
// The argument of a transaction is its form, and then its steps: "b" reads the second
// string, and "b=7.1;" appends to it. Its text has the result of each step.
const (
	ledgerWord = "ledger-"
	columns    = "abc"
	columnEnd  = "|"
)

// The forms of a transaction.
const (
	multiForm  = "multi"
	scriptForm = "script"
	// watchForm executes its first step, a read, between WATCH and MULTI. A successful EXEC
	// claims that the value was still the same.
	watchForm = "watch"
)

// ledgerScript executes the steps of a transaction. An empty argument means a read.
const ledgerScript = `local replies = {}
for i, key in ipairs(KEYS) do
  replies[i] = ARGV[i] == '' and (redis.call('GET', key) or '') or redis.call('APPEND', key, ARGV[i])
end
return replies`

// ledgerKind spreads the strings over several shards, where transactions allow that.
func ledgerKind(sharded bool) keyKind {
	name := ledgerWord + "%d"
	if sharded {
		name = "{" + name + "}"
	}
	return keyKind{name, []Verb{Transact, Transact, Transact, Get}, maxOps}
}

// columnKeys returns the keys of the strings of a ledger.
func columnKeys(ledger string) (keys []string) {
	for _, column := range columns {
		keys = append(keys, ledger+"."+string(column))
	}
	return keys
}

// ledgerAsString converts the reply to MGET into that of GET. Other replies stay as they are.
func ledgerAsString(v resp.Value) resp.Value {
	if v.Kind != resp.KindArray {
		return v
	}
	if !slices.ContainsFunc(v.Elems, func(e resp.Value) bool { return !e.IsNull() }) {
		return resp.Value{Kind: resp.KindNull}
	}
	return resp.Value{Kind: resp.KindBulk, Str: []byte(joinResults(v.Elems))}
}

func joinResults(replies []resp.Value) string {
	var texts []string
	for _, v := range replies {
		if v.Kind == resp.KindInt {
			texts = append(texts, strconv.FormatInt(v.Int, 10))
		} else {
			texts = append(texts, string(v.Str))
		}
	}
	return strings.Join(texts, columnEnd)
}

// transact executes a random transaction on a ledger, or reads all its strings.
func (v *visitor) transact(ledgers *pool) {
	c := v.beginIn(ledgers, false)
	if c.Verb == Get {
		v.perform(c)
		return
	}
	c.Arg = pick(v.random, []string{multiForm, scriptForm, watchForm})
	for i := range 2 + v.random.IntN(3) {
		watched := i == 0 && c.Arg == watchForm
		c.Arg += " " + string(pick(v.random, []byte(columns)))
		if !watched && v.random.IntN(2) == 0 {
			c.Arg += "=" + v.newMark(c.Key)
		}
	}
	v.record(&c.Op, c.setResult(v.sendTransaction(&c.Op)))
	v.end(c)
}

// sendTransaction returns the results of all steps as an array, or the reply that refuses them.
func (v *visitor) sendTransaction(o *Op) (resp.Value, error) {
	words := strings.Fields(o.Arg)
	var keys, added []string
	var commands [][]string
	for _, step := range words[1:] {
		column, mark, _ := strings.Cut(step, "=")
		key := o.Key + "." + column
		command := []string{"APPEND", key, mark}
		if mark == "" {
			command = []string{"GET", key}
		}
		keys, added, commands = append(keys, key), append(added, mark), append(commands, command)
	}
	var watched []resp.Value
	switch words[0] {
	case scriptForm:
		replies, err := v.exchange(slices.Concat([]string{"EVAL", ledgerScript, strconv.Itoa(len(keys))}, keys, added))
		return replyAt(replies, 0, err)
	case watchForm:
		replies, err := v.exchange([]string{"WATCH", keys[0]}, commands[0])
		if err == nil {
			err = errors.Join(replies[0].Err(), replies[1].Err())
		}
		if err != nil {
			v.ended = true // ends the watch too
			return resp.Value{}, fmt.Errorf("%w: %w", errNotSent, err)
		}
		watched, commands = replies[1:], commands[1:]
	}
	replies, err := v.exchange(slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})...)
	if err != nil {
		return resp.Value{}, err
	}
	exec := replies[len(replies)-1]
	if exec.Kind == resp.KindArray {
		exec.Elems = slices.Concat(watched, exec.Elems)
	}
	if verdict.CodeOf(exec.Err()) == "EXECABORT" { // the first error has the reason
		exec = replies[slices.IndexFunc(replies, func(r resp.Value) bool { return r.Err() != nil })]
	}
	return exec, nil
}

// stepTransaction is the sequential specification of a transaction. It returns the results of
// the steps, and the next value of the ledger.
func stepTransaction(arg string, c content) (results string, next content) {
	values := make([]string, len(columns))
	copy(values, strings.Split(c.text, columnEnd))
	var texts []string
	for _, step := range strings.Fields(arg)[1:] {
		column, mark, _ := strings.Cut(step, "=")
		value := &values[max(0, strings.Index(columns, column))]
		if mark == "" {
			texts = append(texts, *value)
			continue
		}
		*value += mark
		texts = append(texts, strconv.Itoa(len(*value)))
		c = content{strings.Join(values, columnEnd), true}
	}
	return strings.Join(texts, columnEnd), c
}
